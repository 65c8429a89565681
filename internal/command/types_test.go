package command_test

import _ "github.com/distributedstorage/ds/internal/command/types" // for the commands on keys of any type

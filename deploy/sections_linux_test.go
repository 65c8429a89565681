package deploy_test

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
)

// sectionsCommand returns a command that runs sections.sh in an empty directory.
func sectionsCommand(t *testing.T, args ...string) *exec.Cmd {
	require.SkipInQuickRun(t, "starts a shell")
	script, err := filepath.Abs("sections.sh")
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), script, args...)
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "CI=true")
	return cmd
}

func expectReportRow(t *testing.T, out []byte, result, command string) {
	t.Helper()
	row := regexp.MustCompile(`(?m)^` + result + `( +\d+:\d\d){2}  CI=true ` + regexp.QuoteMeta(command) + `$`)
	if !row.Match(out) {
		t.Errorf("the report does not say that %q %s:\n%s", command, result, out)
	}
}

func TestSectionsContinueAfterAFailure(t *testing.T) {
	for _, mode := range [][]string{nil, {"--beside"}, {"--idle"}} {
		for _, failure := range []string{"exit 3", "false; true", "false | true", "./missing", "kill -9 $$"} {
			failing := "echo once >>runs; " + failure
			cmd := sectionsCommand(t, append(mode, failing, "true")...)
			out, err := cmd.CombinedOutput()
			require.ErrorContains(t, err, "exit status 1")
			expectReportRow(t, out, "failed", failing)
			expectReportRow(t, out, "passed", "true")
			require.Equal(t, string(require.ReadFile(t, filepath.Join(cmd.Dir, "runs"))), "once\n")
		}
	}
}

// Both ends of a FIFO must be open at once, so these sections pass only if they overlap.
func TestBackgroundSectionsOverlap(t *testing.T) {
	out, err := sectionsCommand(t, "mkfifo a b", "--idle", "timeout 60 cat a", "--beside", "timeout 60 cat b",
		"timeout 60 sh -c 'echo first >b'", "timeout 60 sh -c 'echo second >a'").CombinedOutput()
	if err != nil || !regexp.MustCompile(`(?s)\nfirst\n.*\nsecond\n.*0 of 5 sections failed`).Match(out) {
		t.Errorf("%v: %s", err, out)
	}
}

func TestCauseOfAFailureIsNearTheEnd(t *testing.T) {
	out, _ := sectionsCommand(t, "echo the cause | tr a-z A-Z; false", "seq 10000").CombinedOutput()
	if end := string(out[len(out)-1000:]); !strings.Contains(end, "THE CAUSE") {
		t.Errorf("the output ends with:\n%s", end)
	}
}

func TestSectionsEndWithGoTestLines(t *testing.T) {
	const passing = `printf 'ok  \tgood\t1s\nnoise\n'`
	for want, sections := range map[string][]string{
		"\nok  \tgood\t1s\n":                 {passing, "true"},
		"\n--- FAIL: TestA\nFAIL\tbad\t1s\n": {`printf -- '--- FAIL: TestA\nnoise\nFAIL\tbad\t1s\n'; false`, passing},
	} {
		out, _ := sectionsCommand(t, sections...).CombinedOutput()
		if !strings.HasSuffix(string(out), want) {
			t.Errorf("the output does not end with %q:\n%s", want, out)
		}
	}
}

func TestSectionAboveItsBudgetNamesItsSlowestTests(t *testing.T) {
	const burning = `cp events "$TEST_EVENTS.1"; (ulimit -t 2; while :; do :; done) || true`
	cmd := sectionsCommand(t, burning, "true")
	require.NoError(t, os.Mkdir(filepath.Join(cmd.Dir, ".ci"), 0o700))
	for name, text := range map[string]string{
		".ci/budgets": "# CPU seconds\n0 " + burning + "\n5 true\n",
		"events": `{"Action":"pass","Package":"p","Test":"TestQuick","Elapsed":9.5}
{"Action":"pass","Package":"p","Test":"TestSlow/parallel","Elapsed":60.25}
{"Action":"pass","Package":"p","Test":"TestSlow","Elapsed":0}
{"Action":"pass","Package":"p","Elapsed":70}
`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(cmd.Dir, name), []byte(text), 0o600))
	}
	out, err := cmd.CombinedOutput()
	const want = "above its budget of 0\n    60 s  TestSlow in p\n     9 s  TestQuick in p\n"
	if err != nil || !strings.HasSuffix(string(out), want) {
		t.Errorf("%v: %s", err, out)
	}
}

func TestStoppedRunEndsIdleSections(t *testing.T) {
	cmd := sectionsCommand(t, "--idle", "echo idle >&3; sleep 600", "echo foreground >&3; sleep 600")
	reader, writer, err := os.Pipe()
	require.NoError(t, err)
	defer reader.Close()
	cmd.ExtraFiles = []*os.File{writer}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	require.NoError(t, cmd.Start())
	writer.Close()
	require.NoError(t, reader.SetDeadline(time.Now().Add(5*time.Minute)))
	lines := bufio.NewReader(reader)
	for range 2 {
		require.Success(t)(lines.ReadString('\n'))
	}
	require.NoError(t, syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM))
	require.ErrorContains(t, cmd.Wait(), "terminated")
	require.Success(t)(io.ReadAll(lines)) // the pipe closes when the last process has ended
}

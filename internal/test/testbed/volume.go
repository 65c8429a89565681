package testbed

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Wipe empties the volume of a stopped container.
func (s *Containers) Wipe(ctx context.Context, service string) error {
	volume, err := s.volume(ctx, service)
	if err != nil {
		return err
	}
	return s.runVolumeTool(ctx, service, []string{volume + ":/data"}, "empty", "/data")
}

// Save copies the volume of a stopped container to a new volume, which Destroy removes.
func (s *Containers) Save(ctx context.Context, service string) error {
	volume, err := s.volume(ctx, service)
	if err != nil {
		return err
	}
	saved := s.Project + "_saved-" + service
	s.saved[service] = saved
	// A new volume inherits its owner from the image directory that it is first mounted on.
	if err := s.runVolumeTool(ctx, service, []string{saved + ":/data"}, "empty", "/data"); err != nil {
		return err
	}
	return s.runVolumeTool(ctx, service, []string{volume + ":/data", saved + ":/saved"}, "copy", "/data", "/saved")
}

// Restore replaces the contents of the volume with those from Save.
func (s *Containers) Restore(ctx context.Context, service string) error {
	volume, err := s.volume(ctx, service)
	if err != nil {
		return err
	}
	saved := s.saved[service]
	if saved == "" {
		return fmt.Errorf("no volume of %s was saved", service)
	}
	return s.runVolumeTool(ctx, service, []string{volume + ":/data", saved + ":/saved"}, "copy", "/saved", "/data")
}

// LoseKeys removes keys from the volume of a stopped server, without the store noticing.
func (s *Containers) LoseKeys(ctx context.Context, service string, database int, keys []string) error {
	volume, err := s.volume(ctx, service)
	if err != nil {
		return err
	}
	return s.runVolumeTool(ctx, service, []string{volume + ":/data"}, append([]string{"lose", "/data", fmt.Sprint(database)}, keys...)...)
}

// volume returns the name of the volume mounted on the container's /data.
func (s *Containers) volume(ctx context.Context, service string) (string, error) {
	name, err := s.inspect(ctx, service, `{{range .Mounts}}{{if eq .Destination "/data"}}{{.Name}}{{end}}{{end}}`)
	if err == nil && name == "" {
		err = fmt.Errorf("%s has no volume on /data", service)
	}
	return name, err
}

// runVolumeTool runs internal/test/testbed/volume on the given volumes, in the service's image and as its
// user. The image has no shell, and this host may not have access to the volumes' files.
func (s *Containers) runVolumeTool(ctx context.Context, service string, volumes []string, args ...string) error {
	program, err := s.buildHelper(ctx, "volume")
	if err != nil {
		return err
	}
	image, err := s.inspect(ctx, service, "{{.Config.Image}}")
	if err != nil {
		return err
	}
	create := []string{"create", "--network=none", "--no-healthcheck", "--entrypoint", "/volume"}
	// The label tells the cleanup of an aborted run that the container is its own.
	create = append(create, "--label", "ds.volumes="+strings.Join(volumes, ","))
	for _, v := range volumes {
		create = append(create, "-v", v)
	}
	out, err := docker(ctx, append(append(create, image), args...)...)
	if err != nil {
		return err
	}
	id := strings.TrimSpace(out)
	defer docker(context.WithoutCancel(ctx), "rm", "-f", id)
	if _, err := docker(ctx, "cp", program, id+":/volume"); err != nil {
		return err
	}
	_, err = docker(ctx, "start", "-a", id)
	return err
}

// BuildTool builds the volume tool ahead of its first use, since that can be slow.
func (s *Containers) BuildTool(ctx context.Context) error {
	_, err := s.buildHelper(ctx, "volume")
	return err
}

// buildHelper builds a static binary from a subdirectory of this package, once, and returns its path.
func (s *Containers) buildHelper(ctx context.Context, name string) (string, error) {
	if s.tools == "" {
		folder, err := os.MkdirTemp("", "ds-testbed-")
		if err != nil {
			return "", err
		}
		s.tools = folder
	}
	program := filepath.Join(s.tools, name)
	if _, err := os.Stat(program); err == nil {
		return program, nil
	}
	_, err := run(ctx, s.dir, append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux"), "go", "build", "-o", program,
		"github.com/distributedstorage/ds/internal/test/testbed/"+name)
	return program, err
}

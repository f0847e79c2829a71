package deployment

import (
	"context"
	"errors"
	"io"
	"os"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

// CAFile returns the file with the CA in a directory of init --nodes.
func CAFile(ctx context.Context, dir string) (string, error) {
	d, _, err := readDirectory(dir)
	if err != nil {
		return "", mistake("--dir needs a directory that quorumd init --nodes has written: %w", err)
	}
	if d.Machines == nil {
		return "", UsageError{errors.New("the directory is for a cluster in AWS, whose CA is in an SSM parameter: name that one with --parameter")}
	}
	return inSecrets(dir, cloudconfig.CAFile), checkSources(ctx, dir)
}

// checkSources prepares the change of a secret, which must not begin with an outdated copy.
func checkSources(ctx context.Context, dir string) error {
	_, err := Command{Say: func(string, ...any) {}}.openSources(ctx, dir)
	return err
}

// UpdateCA writes the files of a directory again that contain its CA or its backup key. It returns the command that takes
// them to a machine.
func (c Command) UpdateCA(ctx context.Context, dir string) (command string, err error) {
	d, _, err := readDirectory(dir)
	if err != nil {
		return "", err
	}
	c.Out, c.Say = io.Discard, func(string, ...any) {} // the next steps are others than after init --update
	return scriptCommand(dir), c.update(ctx, Options{Given: cloudconfig.Deployment{Name: d.Name}, Dir: dir, Update: true, Executable: os.Executable})
}

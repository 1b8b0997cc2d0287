package dohle

import (
	"archive/zip"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
)

// bundle is the program and what it needs, as a zip file.
type bundle struct {
	name    string // Of the directory to unpack it into. It differs for each build.
	archive string
}

// bundles has the programs for this system and CPU, by "glibc", "musl" or "macos". The files native_*.go of the packaged module add them.
var bundles = map[string]bundle{}

var bundledProgram = sync.OnceValues(chooseBundled)

func findProgram() (string, error) {
	if program := os.Getenv("DOHLE"); program != "" {
		return program, nil
	}
	program, err := exec.LookPath("dohle")
	if err == nil {
		return program, nil
	}
	if len(bundles) == 0 {
		return "", fmt.Errorf("%w, and this package has no program for %s on %s; build the package as docs/testing.md describes, or set DOHLE to the program's path",
			err, runtime.GOOS, runtime.GOARCH)
	}
	return bundledProgram()
}

// chooseBundled prefers the program for glibc. The one for musl is static, and runs on every Linux.
func chooseBundled() (string, error) {
	var failure error
	for _, system := range []string{"glibc", "musl", "macos"} {
		b, ok := bundles[system]
		if !ok {
			continue
		}
		program, err := b.install()
		if err != nil {
			return "", fmt.Errorf("could not unpack dohle: %w; set XDG_CACHE_HOME to a writable directory", err)
		}
		output, err := exec.Command(program, "--version").CombinedOutput()
		if err == nil {
			return program, nil
		}
		failure = fmt.Errorf("this package's program for %s does not run here: %s. Build the package for this system: see docs/testing.md",
			system, strings.TrimSpace(fmt.Sprintf("%v %s", err, output)))
	}
	return "", failure
}

// install unpacks the bundle into the user's cache directory, once for each build, and returns the program's path.
func (b bundle) install() (string, error) {
	cache := os.Getenv("XDG_CACHE_HOME")
	if cache == "" {
		var err error
		if cache, err = os.UserCacheDir(); err != nil {
			return "", err
		}
	}
	home := filepath.Join(cache, "dohle", b.name)
	program := filepath.Join(home, "bin", "dohle")
	if _, err := os.Stat(program); err == nil {
		return program, nil
	}
	if err := os.MkdirAll(filepath.Dir(home), 0o755); err != nil {
		return "", err
	}
	partial, err := os.MkdirTemp(filepath.Dir(home), "partial-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(partial)
	if err := b.unpack(partial); err != nil {
		return "", err
	}
	// The tests of several packages may do this at once, and only the first rename succeeds.
	err = os.Rename(partial, home)
	if _, missing := os.Stat(program); missing != nil && err != nil {
		return "", err
	}
	return program, nil
}

func (b bundle) unpack(directory string) error {
	archive, err := zip.NewReader(strings.NewReader(b.archive), int64(len(b.archive)))
	if err != nil {
		return err
	}
	// A child that a parallel test forks now would inherit the open program, and Linux would refuse to run it.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.CopyFS(directory, archive)
}

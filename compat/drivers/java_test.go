package drivers

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// TestOddClasses starts the Java driver with kept classes that do not fit, as another JVM or a copied repository has them. The JVM
// complains about them, and a driver's output must have nothing but events.
func TestOddClasses(t *testing.T) {
	java := Clients[slices.IndexFunc(Clients, func(c Client) bool { return c.Name == "java" })]
	if err := java.Ready(root); err != nil {
		t.Skip(err)
	}
	target, err := filepath.Abs(filepath.Join(root, "java", "target"))
	if err != nil {
		t.Fatal(err)
	}
	jar, err := os.ReadFile(filepath.Join(target, "java-driver-1.jar"))
	if err != nil {
		t.Fatal(err)
	}
	for _, kept := range []string{filepath.Join(target, "classes.jsa"), "/none"} {
		dir := t.TempDir()
		copied := filepath.Join(dir, "java", "target")
		changed := filepath.Join(copied, "java-driver-1.jar")
		if err := errors.Join(os.MkdirAll(copied, 0o755), os.WriteFile(changed, jar, 0o644), os.Chtimes(changed, time.Time{}, time.Unix(1, 0)),
			os.Symlink(filepath.Join(target, "lib"), filepath.Join(copied, "lib")), os.Symlink(kept, filepath.Join(copied, "classes.jsa"))); err != nil {
			t.Fatal(err)
		}
		line := JavaArgs("lockstep.driver.Driver")
		cmd := exec.CommandContext(deadline(t), line[0], line[1:]...)
		var stderr bytes.Buffer
		cmd.Dir, cmd.Stderr = dir, &stderr
		if out, err := cmd.Output(); err != nil || len(out) > 0 {
			t.Errorf("with %s the driver says, before it is asked: %s (%v)\n%s", kept, out, err, &stderr)
		}
	}
}

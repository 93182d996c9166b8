package mounted

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/kernel/process"
)

// repository runs Git in a work tree. The paths that its methods take and return are absolute.
type repository struct {
	top       string
	isTrusted bool
	// options precede Git's subcommand.
	options []string
}

// blob is a committed version of a file or link.
type blob struct {
	id   string
	kind Kind
}

// openRepository returns the repository of a work tree that has files of the project in a directory. Git distrusts a
// repository of another user, as in many CI jobs. But the owner of the project can run anything through Docker anyway.
func openRepository(top, projectDirectory string) repository {
	return repository{top: top, isTrusted: describe(filepath.Join(top, ".git")).UID == describe(Resolve(projectDirectory)).UID}
}

// findWorkTree returns the top of the innermost work tree above a path, or "".
func findWorkTree(path string) string {
	for _, directory := range ancestorsOf(path) {
		if describe(filepath.Join(directory, ".git")).exists() {
			return directory
		}
	}
	return ""
}

// command returns a Git command for the work tree. It never prompts, and starts no file system monitor.
func (r repository) command(ctx context.Context, args ...string) *exec.Cmd {
	options := []string{"-C", r.top, "-c", "core.fsmonitor=false"}
	if r.isTrusted { // otherwise Git refuses a repository that another user owns
		options = append(options, "-c", "safe.directory="+Resolve(r.top))
	}
	cmd := exec.CommandContext(ctx, "git", slices.Concat(options, r.options, args)...)

	// In a Git hook, the environment names another repository. Of Git's variables, only the configuration stays.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return strings.HasPrefix(variable, "GIT_") && !strings.HasPrefix(variable, "GIT_CONFIG")
	})
	cmd.Env = append(cmd.Env, "GIT_TERMINAL_PROMPT=0")
	return cmd
}

// isUnrelatedTo reports whether a directory is inside the work tree, but has no tracked file. That is so for a project
// that only happens to be in a versioned home directory.
func (r repository) isUnrelatedTo(ctx context.Context, directory string) bool {
	if directory = Resolve(directory); Below(r.top, directory) { // the work tree is the directory itself, or lies inside it
		return false
	}
	out, err := r.command(ctx, "--literal-pathspecs", "ls-files", "--", directory).Output()
	return err == nil && len(out) == 0
}

// hasFullHistory reports whether the repository is known to have all of its history.
func (r repository) hasFullHistory(ctx context.Context) bool {
	out, err := r.command(ctx, "rev-parse", "--is-shallow-repository").Output()
	return err == nil && string(out) == "false\n"
}

// addIgnored asks Git which of the paths match an ignore rule, and adds these to the set ignored.
func (r repository) addIgnored(ctx context.Context, paths []string, ignored map[string]bool) error {
	var input strings.Builder
	for _, path := range paths {
		if parent := filepath.Dir(path); Resolve(parent) == parent { // Git fails for a path behind a link
			input.WriteString(path + "\x00")
		}
	}
	if input.Len() == 0 {
		return nil
	}

	cmd := r.command(ctx, "check-ignore", "--no-index", "-z", "--stdin")
	cmd.Stdin = strings.NewReader(input.String())
	out, err := cmd.Output()
	if err != nil && cmd.ProcessState.ExitCode() != 1 { // 1 means that none is ignored
		return err
	}

	for path := range strings.SplitSeq(string(out), "\x00") {
		ignored[path] = true
	}
	return nil
}

// withEmptyRepository calls use for a directory that has .gitignore files, but no repository. Git needs
// one, so it gets an empty, temporary one.
func withEmptyRepository(ctx context.Context, directory string, use func(repository) error) error {
	empty, err := os.MkdirTemp("", "dnet-compose-git-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(empty) //nolint:errcheck // it is temporary

	if err := (repository{top: empty}).command(ctx, "init", "--bare", "--template=").Run(); err != nil {
		return err
	}
	return use(repository{top: directory, options: []string{"--git-dir=" + empty, "--work-tree=" + directory}})
}

// explainGitError returns the first line of Git's message in place of its exit status.
func explainGitError(err error) error {
	if exit, hasExited := errors.AsType[*exec.ExitError](err); hasExited && len(exit.Stderr) > 0 {
		reason, _, _ := strings.Cut(string(exit.Stderr), "\n")
		return errors.New(reason)
	}

	return err
}

// listBlobs returns the versions that the files below some roots have had up to the checked-out commit, newest first.
func (r repository) listBlobs(ctx context.Context, roots []string) (map[string][]blob, error) {
	// List the changes of every commit, including merges and the first, in one format whatever the user has configured.
	args := []string{
		"--literal-pathspecs", "-c", "log.follow=false", "-c", "log.diffMerges=separate",
		"log", "--format=", "--raw", "-z", "-m", "--root", "--full-history",
		"--no-abbrev", "--no-renames", "--no-show-signature", "--no-color", "HEAD", "--",
	}
	text, err := r.command(ctx, append(args, roots...)...).Output()
	if err != nil {
		return nil, err
	}

	// Each change is ":OLD-MODE NEW-MODE OLD-ID NEW-ID STATUS" and a path.
	kindByMode := map[string]Kind{"100644": File, "100755": File, "120000": Link}
	blobsByPath := map[string][]blob{}
	for pair := range slices.Chunk(strings.Split(string(text), "\x00"), 2) {
		fields := strings.Fields(pair[0])
		if len(pair) != 2 || len(fields) != 5 { // such as the empty text after the last NUL
			continue
		}

		newMode := fields[1]
		newID := fields[3]
		if kind, isBlob := kindByMode[newMode]; isBlob { // deletions and submodules have other modes
			path := filepath.Join(r.top, pair[1])
			blobsByPath[path] = append(blobsByPath[path], blob{id: newID, kind: kind})
		}
	}
	return blobsByPath, nil
}

// addCommittedVersions looks for each wanted version among the blobs of its path, which it reads until one matches. It
// adds the version of every blob that it has read to the set found.
func (r repository) addCommittedVersions(
	ctx context.Context, wanted []fileVersion, blobs map[string][]blob, found map[fileVersion]bool,
) error {
	if len(wanted) == 0 {
		return nil
	}

	cmd := r.command(ctx, "cat-file", "--batch")
	pipes, err := process.StartPiped(cmd)
	if err != nil {
		return err
	}
	defer func() { _ = errors.Join(pipes.Stdin.Close(), pipes.Stdout.Close(), cmd.Wait()) }() // each reply has been checked

	replies := bufio.NewReader(pipes.Stdout)
	for _, want := range wanted {
		for _, b := range blobs[want.path] {
			if found[want] {
				break
			}

			entry, err := b.read(pipes.Stdin, replies)
			if err != nil {
				return err
			}
			found[fileVersion{path: want.path, version: entry.version()}] = true
		}
	}
	return nil
}

// read asks "git cat-file --batch" for a blob, and returns its kind and checksum.
func (b blob) read(requests io.Writer, replies *bufio.Reader) (Entry, error) {
	if _, err := fmt.Fprintln(requests, b.id); err != nil {
		return Entry{}, err
	}
	header, err := replies.ReadString('\n')
	if err != nil {
		return Entry{}, err
	}
	var size int64
	if _, err := fmt.Sscanf(header, b.id+" blob %d", &size); err != nil {
		return Entry{}, fmt.Errorf("git cat-file prints %q: %w", header, err)
	}

	entry := Entry{Kind: b.kind}
	if b.kind == Link {
		var target strings.Builder
		_, err = io.CopyN(&target, replies, size)
		entry.Sum = target.String()
	} else {
		sum := sha256.New()
		_, err = io.CopyN(sum, replies, size)
		entry.Sum = hex.EncodeToString(sum.Sum(nil))
	}
	if err != nil {
		return Entry{}, err
	}

	_, err = replies.Discard(len("\n"))
	return entry, err
}

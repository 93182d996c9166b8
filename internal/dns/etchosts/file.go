package etchosts

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const (
	mark      = "# libnetwork: "
	beginMark = mark + "begin: these lines follow the container's networks; what you change stays"
	endMark   = mark + "end"
)

// hashesPerMark keeps marks far below 512 bytes: musl reads the file in pieces of that
// size and takes the rest of a longer comment for a line.
const hashesPerMark = 16

// file is a hosts file taken apart. The user's lines are kept in pieces of the text, whole
// lines with their ends: the container may have filled its file with a million of them.
type file struct {
	before, after []string // the user's, around the block
	ours          []string // to be written into the block, without line ends
	// hashes are those of the lines that we wrote, and whether the line is there.
	hashes map[uint32]bool
	// dropped are hashes of lines that the user changed or removed, to be kept.
	dropped []uint32
	others  int  // how many lines of the block were found to be the user's
	unended bool // the user's last line has no line end
}

// parse takes a file apart. What it returns has no lines of ours: they are written
// anew.
func parse(text string) *file {
	f := &file{hashes: make(map[uint32]bool)}
	if text != "" && !strings.HasSuffix(text, "\n") {
		f.unended = !isMark(text[strings.LastIndexByte(text, '\n')+1:])
		text += "\n"
	}
	begin, end := -1, -1
	for start, next := nextMark(text, 0); start < len(text); start, next = nextMark(text, next) {
		line := text[start : next-1]
		switch {
		case begin < 0 && line == beginMark:
			begin = next
		case begin >= 0 && isEnd(line):
			end = next
			f.learn(line)
		}
	}
	if end < 0 {
		f.before = withoutMarks(text)
		return f
	}
	f.before = withoutMarks(text[:begin])
	for _, piece := range withoutMarks(text[begin:end]) {
		f.before = f.foreign(f.before, piece)
	}
	f.after = withoutMarks(text[end:])
	return f
}

// nextMark returns where the first line of marks begins that is not before from, the
// beginning of a line, and where the next line begins. Without any, both are the end of the
// text, which ends with a line end.
func nextMark(text string, from int) (start, next int) {
	for from < len(text) {
		i := strings.Index(text[from:], mark)
		if i < 0 {
			break
		}
		start = from + i
		next = start + strings.IndexByte(text[start:], '\n') + 1
		if (start == 0 || text[start-1] == '\n') && isMark(text[start:next-1]) {
			return start, next
		}
		from = next
	}
	return len(text), len(text)
}

// withoutMarks returns the pieces of a text between the lines of marks.
func withoutMarks(text string) []string {
	var pieces []string
	for from := 0; from < len(text); {
		start, next := nextMark(text, from)
		if start > from {
			pieces = append(pieces, text[from:start])
		}
		from = next
	}
	return pieces
}

// learn takes the hashes of an end mark.
func (f *file) learn(line string) {
	for text := range strings.FieldsSeq(line[len(endMark):]) {
		if h, err := strconv.ParseUint(text, 16, 32); err == nil && len(text) == 8 {
			f.hashes[uint32(h)] = false
		}
	}
}

// mostForeign is how many lines of others the block may have among ours: behind more, all are
// the user's. That bounds how many hashes a container can make us calculate.
const mostForeign = 1 << 14

// foreign appends what others wrote of a piece of the block.
func (f *file) foreign(pieces []string, piece string) []string {
	from := 0
	for at := 0; at < len(piece) && len(f.hashes) > 0 && f.others < mostForeign; {
		next := at + strings.IndexByte(piece[at:], '\n') + 1
		line := piece[at : next-1]
		if strings.IndexByte(line, '\t') > 0 { // as in all of ours
			h := hash(line)
			found, known := f.hashes[h]
			if !known || found {
				f.others++
			}
			if known {
				f.hashes[h] = true
				if at > from {
					pieces = append(pieces, piece[from:at])
				}
				from = next
			}
		}
		at = next
	}
	if from < len(piece) {
		pieces = append(pieces, piece[from:])
	}
	return pieces
}

// drop returns the lines that the user has not changed or removed, and keeps the hashes of
// the others; hashes of lines that are not wanted any more are forgotten.
func (f *file) drop(wanted []string) []string {
	return slices.DeleteFunc(slices.Clone(wanted), func(line string) bool {
		h := hash(line)
		there, known := f.hashes[h]
		if known && !there {
			f.dropped = append(f.dropped, h)
		}
		return known && !there
	})
}

// bytes returns the text of the file. Without a block it is the user's to the last byte.
func (f *file) bytes() []byte {
	var block strings.Builder
	hashes := slices.Clone(f.dropped)
	for _, line := range f.ours {
		hashes = append(hashes, hash(line))
	}
	if len(hashes) > 0 {
		block.WriteString(beginMark + "\n")
		for _, line := range f.ours {
			block.WriteString(line + "\n")
		}
		for some := range slices.Chunk(hashes, hashesPerMark) {
			block.WriteString(endMark)
			for _, h := range some {
				fmt.Fprintf(&block, " %08x", h)
			}
			block.WriteByte('\n')
		}
	}
	pieces := slices.Concat(f.before, []string{block.String()}, f.after)
	size := 0
	for _, piece := range pieces {
		size += len(piece)
	}
	text := make([]byte, 0, size)
	for _, piece := range pieces {
		text = append(text, piece...)
	}
	if f.unended && len(text) > 0 && (len(hashes) == 0 || len(f.after) > 0) {
		text = text[:len(text)-1]
	}
	return text
}

func isMark(line string) bool { return line == beginMark || isEnd(line) }

func isEnd(line string) bool { return line == endMark || strings.HasPrefix(line, endMark+" ") }

// hash only has to distinguish an edited line from the one that was written, among the
// lines of one block.
func hash(line string) uint32 {
	sum := sha256.Sum256([]byte(line))
	return binary.BigEndian.Uint32(sum[:])
}

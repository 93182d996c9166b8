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

// hashesPerMark is the maximum number of hashes in one end marker comment, which keeps that line far below 512 bytes.
// musl reads the file in chunks of that size, and parses the rest of a longer comment as a new line.
const hashesPerMark = 16

// file is a parsed hosts file. The user's text is kept as chunks of whole lines rather than line by line, because a
// container may have written a million of them.
type file struct {
	before, after []string // the user's text before and after our marked block
	ours          []string // the lines to write into the block, without newlines
	// hashes maps the hash of each line that we wrote to whether that line is still present.
	hashes map[uint32]bool
	// dropped holds the hashes of our lines that the user has changed or removed. These hashes are kept in the block's
	// end marker, so that we do not write the lines again.
	dropped []uint32
	others  int  // number of the user's lines found in the block
	unended bool // the user's last line has no newline
}

// parse extracts two things from a hosts file: the user's text, and the hashes of the lines that we wrote. It discards
// our lines themselves, because they are generated again.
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

// nextMark finds the next marker line in text, which must end with a newline. The search begins at the offset in the
// from parameter, which must be the start of a line. It returns the offsets of the marker line and of the line after
// it. If there is no marker, both results are len(text).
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

// withoutMarks splits text at our begin and end marker lines, and returns the chunks without the markers.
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

// learn records the hashes in an end marker.
func (f *file) learn(line string) {
	for text := range strings.FieldsSeq(line[len(endMark):]) {
		if h, err := strconv.ParseUint(text, 16, 32); err == nil && len(text) == 8 {
			f.hashes[uint32(h)] = false
		}
	}
}

// maxForeign is the maximum number of unrecognised lines that are hashed while looking for our own lines in the marked
// block. Once it is reached, all remaining lines count as the user's. The limit bounds the work that a container can
// cause by editing its hosts file.
const maxForeign = 1 << 14

// foreign finds the lines that the user wrote inside our marked block of the hosts file. It scans one chunk of the
// block, appends the user's lines to the "pieces" slice, and returns that slice. Our own lines are recognised by their
// hashes, and are marked as present in f.hashes.
func (f *file) foreign(pieces []string, piece string) []string {
	from := 0
	for at := 0; at < len(piece) && len(f.hashes) > 0 && f.others < maxForeign; {
		next := at + strings.IndexByte(piece[at:], '\n') + 1
		line := piece[at : next-1]
		if strings.IndexByte(line, '\t') > 0 { // all our lines contain a tab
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

// drop filters the lines that we want to write to the hosts file. It omits each line that we wrote before and that the
// user has since changed or removed. It adds the hashes of the omitted lines to f.dropped. The hashes of lines that we
// no longer want to write are forgotten.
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

// bytes returns the file's contents. If there is no marked block to write, the result is the user's text unchanged.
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

// hash returns a short hash of a line. It only has to tell an edited line from the original, within one block.
func hash(line string) uint32 {
	sum := sha256.Sum256([]byte(line))
	return binary.BigEndian.Uint32(sum[:])
}

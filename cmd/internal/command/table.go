package command

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode/utf8"
)

// columnGap separates the columns of a table on a terminal.
const columnGap = "  "

// tabs returns a tabwriter with the same column widths as the dnet of moby/libnetwork.
func (a *app) tabs() *tabwriter.Writer { return tabwriter.NewWriter(a.out, 20, 1, 3, ' ', 0) }

// fitting reports whether a table is laid out for a person at a terminal. Scripts rely on the columns of piped output,
// and --no-trunc (whole) asks for the same ones.
func (a *app) fitting(whole bool) bool { return a.outTerminal && !whole }

// table prints rows under a heading.
func (a *app) table(heading []string, rows [][]string, whole bool) {
	for _, row := range rows {
		for i := range row {
			row[i] = escape(row[i])
		}
	}
	if a.fitting(whole) {
		a.printf("%s", rendered(fitTable(heading, rows)))
		return
	}
	w := a.tabs()
	for _, row := range slices.Concat([][]string{heading}, rows) {
		_, _ = fmt.Fprintln(w, strings.Join(row, "\t"))
	}
	_ = w.Flush()
}

// fittedColumn is a column of a table on a terminal. Its first cell is the heading.
type fittedColumn struct {
	cells []string
	width int
}

// fitTable renders a table within lineWidth, without its empty columns. A long cell continues on the next line instead
// of being truncated, because a policy's list of sources that silently lacks an entry would mislead.
func fitTable(heading []string, rows [][]string) string {
	var columns []fittedColumn
	for i, title := range heading {
		cells := []string{title}
		for _, row := range rows {
			cells = append(cells, row[i])
		}
		if len(rows) == 0 || longest(cells[1:]) > 0 {
			columns = append(columns, fittedColumn{cells, longest(cells)})
		}
	}
	headingWidth := func(c fittedColumn) int { return longest(c.cells[:1]) }
	narrow(columns, func(c fittedColumn) int {
		return max(headingWidth(c), longest(strings.Fields(strings.Join(c.cells, " "))))
	})
	narrow(columns, headingWidth) // only now are words split

	var out strings.Builder
	for row := range len(rows) + 1 {
		for more := true; more; {
			more = false
			var line strings.Builder
			for _, c := range columns {
				var first string
				first, c.cells[row] = breakCell(c.cells[row], c.width)
				more = more || c.cells[row] != ""
				fmt.Fprintf(&line, "%-*s%s", c.width, first, columnGap)
			}
			out.WriteString(strings.TrimRight(line.String(), " ") + "\n")
		}
	}
	return out.String()
}

// narrow takes space from the widest columns until the table fits lineWidth, or each column is at its minimum.
func narrow(columns []fittedColumn, minimum func(fittedColumn) int) {
	excess := len(columnGap)*(len(columns)-1) - lineWidth
	minimums := make([]int, len(columns))
	for i, c := range columns {
		excess += c.width
		minimums[i] = minimum(c)
	}
	for ; excess > 0; excess-- {
		widest := -1
		for i, c := range columns {
			if c.width > minimums[i] && (widest < 0 || c.width > columns[widest].width) {
				widest = i
			}
		}
		if widest < 0 {
			return
		}
		columns[widest].width--
	}
}

// breakCell returns the first line of a cell, which ends at a space if possible, and the rest.
func breakCell(text string, width int) (first, rest string) {
	if utf8.RuneCountInString(text) <= width {
		return text, ""
	}
	end := strings.LastIndexByte(shorten(text, width+1), ' ')
	if end <= 0 {
		end = len(shorten(text, width))
	}
	return text[:end], strings.TrimLeft(text[end:], " ")
}

func longest(texts []string) (width int) {
	for _, text := range texts {
		width = max(width, utf8.RuneCountInString(text))
	}
	return width
}

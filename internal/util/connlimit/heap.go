package connlimit

// byUse is a max-heap of [Level] values, ordered by the number of connection slots in use. It implements heap.Interface.
type byUse []*Level

// Len implements heap.Interface.
func (h byUse) Len() int { return len(h) }

// Less implements heap.Interface.
func (h byUse) Less(i, j int) bool { return h[i].used > h[j].used }

// Swap implements heap.Interface.
func (h byUse) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

// Push implements heap.Interface.
func (h *byUse) Push(x any) {
	l := x.(*Level)
	l.index = len(*h)
	*h = append(*h, l)
}

// Pop implements heap.Interface.
func (h *byUse) Pop() any {
	last := len(*h) - 1
	l := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return l
}

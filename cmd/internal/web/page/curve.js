// The shape of an arrow between two tiles.

/** @typedef {{x: number, y: number, w: number, h: number}} Box */

/**
 * curve returns an SVG path from one tile to another, in the coordinates of a canvas. It meets them at a share of their width, so that
 * several arrows stay apart.
 * @param {Element} canvas @param {Element} from @param {Element} to
 */
export function curve(canvas, from, to, start = 0.5, end = 0.5) {
	const origin = canvas.getBoundingClientRect();
	/** @param {Element} tile */
	const box = (tile) => {
		const r = tile.getBoundingClientRect();
		return { x: r.x - origin.x, y: r.y - origin.y, w: r.width, h: r.height };
	};
	return between(box(from), box(to), start, end);
}

/**
 * between leads from one box to another, from edge to edge.
 * @param {Box} a @param {Box} b @param {number} start @param {number} end
 */
function between(a, b, start, end) {
	/** @param {Box} r @param {number} share */
	const point = (r, share) => ({ x: r.x + r.w * share, y: r.y + r.h / 2 });
	const [p, q] = [point(a, start), point(b, end)];
	const gap = 4;
	if (Math.abs(p.y - q.y) < a.h / 2 + b.h / 2) {
		const [y1, y2] = [a.y + a.h, b.y + b.h + gap]; // below what is between them
		const depth = Math.max(y1, y2) + 32;
		return `M${p.x} ${y1}C${p.x} ${depth} ${q.x} ${depth} ${q.x} ${y2}`;
	}
	const down = q.y > p.y;
	const [y1, y2] = down ? [a.y + a.h, b.y - gap] : [a.y, b.y + b.h + gap];
	const bend = (y1 + y2) / 2;
	return `M${p.x} ${y1}C${p.x} ${bend} ${q.x} ${bend} ${q.x} ${y2}`;
}

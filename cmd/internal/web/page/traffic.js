// Traffic of the daemon's own containers, from their counters.
import { all } from "./dom.js";

/** @typedef {{container: string, interface: string, received: number, sent: number}} Counter */

const idle = 100; // bytes a second that are not worth showing

/** @param {number} bytes are written in three digits */
function amount(bytes) {
	let unit = 0;
	while (bytes >= 999.5 && unit < 4) [bytes, unit] = [bytes / 1000, unit + 1];
	return `${unit && bytes < 9.95 ? bytes.toFixed(1) : Math.round(bytes)} ${["B", "kB", "MB", "GB", "TB"][unit]}`;
}

export class Traffic {
	/** @type {Map<string, Counter> | null} */
	counters = null;
	at = 0;
	/** @type {Map<string, number[]>} bytes a second received and sent, by container and interface */
	rates = new Map();

	/** @param {Counter[]} counters */
	add(counters) {
		const [now, at] = [new Map(counters.map((c) => [`${c.container}/${c.interface}`, c])), performance.now()];
		/** @param {number} is @param {number} was */
		const rate = (is, was) => ((is >= was ? is - was : is) * 1000) / (at - this.at);
		this.rates.clear();
		for (const [key, c] of this.counters ? now : []) {
			const was = this.counters?.get(key) ?? { received: 0, sent: 0 };
			this.rates.set(key, [rate(c.received, was.received), rate(c.sent, was.sent)]);
		}
		[this.counters, this.at] = [now, at];
	}

	/** @param {import("./picture.js").Picture} picture */
	show(picture) {
		for (const one of all(picture.root, "[data-traffic]")) {
			const [received, sent] = this.rates.get(one.dataset.traffic ?? "") ?? [0, 0];
			const busy = one.classList.toggle("busy", received + sent >= idle);
			const [line, text] = [one.lastElementChild, busy ? `↓${amount(received)} ↑${amount(sent)}/s` : ""];
			if (line && line.textContent !== text) line.textContent = text;
		}
		for (const network of picture.model.networks) {
			const total = network.containers.reduce((sum, one) => sum + (this.rates.get(`${one.id}/${one.interface}`)?.[1] ?? 0), 0);
			const line = picture.drawn.get(network.id)?.element.querySelector("h3 .rate");
			if (line) line.textContent = total < idle ? "" : `${amount(total)}/s`;
		}
	}
}

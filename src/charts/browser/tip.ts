/** The box that shows the values under the pointer. Names only ever become text, never markup. */
import { colorOf } from '../chart.js';

export interface TipRow {
  readonly look?: number;
  readonly name: string;
  readonly value: string;
}

/** The distance between the pointer and the box, in CSS pixels. */
const SPACING = 14;

export class Tip {
  readonly #box = part('div', 'tip');

  /** The box stays within the width of `frame`. */
  constructor(private readonly frame: HTMLElement) {
    this.hide();
    frame.append(this.#box);
  }

  /** `at` is the pointer's position in the frame. */
  show(at: { x: number; y: number }, title: string, rows: readonly TipRow[]): void {
    const box = this.#box;
    box.replaceChildren(part('strong', '', title), ...rows.map(rowOf));
    box.hidden = false;
    const { clientWidth: width, clientHeight: height } = this.frame;
    const left = at.x + SPACING + box.offsetWidth <= width ? at.x + SPACING : at.x - SPACING - box.offsetWidth;
    const top = Math.min(at.y + SPACING, height - box.offsetHeight);
    box.style.translate = `${Math.max(0, left)}px ${Math.max(0, top)}px`;
  }

  hide(): void {
    this.#box.hidden = true;
  }
}

function rowOf({ look, name, value }: TipRow): HTMLElement {
  const row = part('div', '');
  if (look !== undefined) row.appendChild(part('i', 'swatch')).style.color = colorOf(look);
  row.append(part('span', '', name), part('b', '', value));
  return row;
}

const part = (tag: string, className: string, textContent = ''): HTMLElement =>
  Object.assign(document.createElement(tag), { className, textContent });

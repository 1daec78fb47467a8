/**
 * The frame of the published charts. GitHub shows such a file as an image, without scripts or the page's styles. It
 * paints its own background, and so stays legible where the page's theme is not the system's.
 */
import { printable } from '../../src/bench/report/index.js';

export const WIDTH = 880;
/** The number of classes `look-N`. */
export const LOOKS = 4;

const STYLE = `
text { font: 12px system-ui, -apple-system, 'Segoe UI', Helvetica, Arial, sans-serif; fill: #1f2328 }
.heading { font-weight: 600 } .page { fill: #fff } .grid { stroke: #d1d9e0 } .even { stroke: #59636e }
.mark { fill: currentColor; stroke: currentColor; stroke-width: 2 } polyline.mark, .inconclusive circle { fill: none }
.loss, .look-1 { color: #bc4c00 } .win, .look-0 { color: #0969da } .tie, .inconclusive { color: #6e7781 }
.look-2 { color: #1a7f37 } .look-3 { color: #8250df }
polyline.look-1 { stroke-dasharray: 7 3 } polyline.look-2 { stroke-dasharray: 2 3 }
polyline.look-3 { stroke-dasharray: 9 3 2 3 }
@media (prefers-color-scheme: dark) {
  text { fill: #e6edf3 } .page { fill: #0d1117 } .grid { stroke: #30363d } .even { stroke: #9198a1 }
  .loss, .look-1 { color: #f0883e } .win, .look-0 { color: #4493f8 } .tie, .inconclusive { color: #9198a1 }
  .look-2 { color: #3fb950 } .look-3 { color: #ab7df8 }
}
`;

export function svg(title: string, height: number, elements: readonly string[]): string {
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}">`,
    `<title>${escaped(title)}</title>`,
    `<style>${STYLE}</style>`,
    `<rect class="page" width="${WIDTH}" height="${height}" rx="6"/>`,
    ...elements,
    '</svg>\n',
  ].join('\n');
}

export type Place = readonly [x: number, y: number];

export function text([x, y]: Place, anchor: 'start' | 'middle' | 'end', content: string): string {
  return `<text x="${x}" y="${y}" text-anchor="${anchor}">${escaped(content)}</text>`;
}

export function heading([x, y]: Place, content: string): string {
  return `<text class="heading" x="${x}" y="${y}">${escaped(content)}</text>`;
}

export function line(kind: string, [x1, y1]: Place, [x2, y2]: Place): string {
  return `<line class="${kind}" x1="${x1}" y1="${y1}" x2="${x2}" y2="${y2}"/>`;
}

export function dot(kind: string, [x, y]: Place, radius: number): string {
  return `<circle class="${kind}" cx="${x}" cy="${y}" r="${radius}"/>`;
}

/** Cuts a title to about the width of half a chart. */
export function shortened(title: string): string {
  const characters = [...title];
  return characters.length > 60 ? `${characters.slice(0, 59).join('')}…` : title;
}

function escaped(content: string): string {
  return printable(content).replace(/[<>&]/g, (character) => `&#${character.charCodeAt(0)};`);
}

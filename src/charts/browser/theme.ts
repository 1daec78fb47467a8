/** A canvas knows nothing of CSS variables or of the dark scheme, so its colors are looked up for each drawing. */

/** Turns a CSS color, such as `var(--line)`, into `rgb(…)`. */
export function resolved(color: string): string {
  const probe = document.body.appendChild(document.createElement('i'));
  probe.style.color = color;
  const value = getComputedStyle(probe).color;
  probe.remove();
  return value;
}

export function onThemeChange(redraw: () => void): void {
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', redraw);
}

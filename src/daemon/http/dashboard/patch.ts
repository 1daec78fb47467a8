/**
 * Makes the children of an element equal to new ones, and keeps the nodes that are there. So focus, selected text, a
 * pressed link and a tooltip survive an update.
 *
 * An old node stands for a new one with the same tag and `data-key`, in order. A row whose text is selected does not
 * move, and stays with the class `gone` if it is no longer wanted.
 */

export function patchChildren(parent: Element, wanted: readonly Node[]): void {
  const spare = Map.groupBy(parent.childNodes, identityOf);
  const children = wanted.map((node) => {
    const old = spare.get(identityOf(node))?.shift();
    return old === undefined ? node : patch(old, node);
  });
  const unwanted = new Set([...spare.values()].flat());
  for (const node of unwanted) {
    if (node instanceof HTMLElement && node.dataset.key !== undefined && isSelected(node)) node.classList.add('gone');
    else node.remove();
  }
  let next = parent.firstChild;
  for (const node of children) {
    while (next !== null && unwanted.has(next)) next = next.nextSibling;
    // A node that is inserted again loses focus and selection, so the others move around it.
    if (node === next || node.contains(document.activeElement) || isSelected(node)) next = node.nextSibling;
    else parent.insertBefore(node, next);
  }
}

const identityOf = (node: Node): string => `${node.nodeName} ${node instanceof HTMLElement ? node.dataset.key : ''}`;

function isSelected(node: Node): boolean {
  const selection = getSelection();
  return selection?.type === 'Range' && selection.containsNode(node, true);
}

function patch(old: Node, wanted: Node): Node {
  if (old.isEqualNode(wanted)) return old;
  if (old instanceof HTMLElement && wanted instanceof HTMLElement) {
    patchAttributes(old, wanted);
    patchChildren(old, [...wanted.childNodes]);
  } else patchText(old as Text, (wanted as Text).data);
  return old;
}

function patchAttributes(old: HTMLElement, wanted: HTMLElement): void {
  for (const name of old.getAttributeNames()) if (!wanted.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of wanted.attributes) {
    // The content security policy forbids the attribute, but not the property.
    if (name === 'style') old.style.cssText = value;
    else if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
}

/** New data would collapse a selection that begins or ends in the text. */
function patchText(text: Text, data: string): void {
  const selection = getSelection();
  const { anchorNode, anchorOffset = 0, focusNode, focusOffset = 0 } = selection ?? {};
  const { length } = text;
  text.data = data;
  if (!anchorNode || !focusNode || (anchorNode !== text && focusNode !== text)) return;
  const moved = (node: Node, offset: number): number => {
    if (node !== text) return offset;
    return offset === length ? data.length : Math.min(offset, data.length);
  };
  selection?.setBaseAndExtent(anchorNode, moved(anchorNode, anchorOffset), focusNode, moved(focusNode, focusOffset));
}

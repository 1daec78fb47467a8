/** The UTF-8 text in the bytes [from, to). Hot path: it allocates only its string, and looks up no encoding. */
export function decodeText(bytes: Buffer, from: number, to: number): string {
  return to === from ? '' : bytes.toString(undefined, from, to);
}

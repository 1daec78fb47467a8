/**
 * The addresses at which a link looks for its node. A node advertises one, but behind mapped ports (`docker -p`, a
 * port-forward) only the seed that led to it works. So the link keeps both, stays with the one that worked last, and
 * tries the other when an attempt fails.
 */

export class Addresses {
  /** The address of the present connection, or of the next attempt. */
  current: string;
  /** From the topology; undefined for a link to a seed. */
  #advertised: string | undefined;
  /** The latest address from elsewhere that led to the node. */
  #found: string | undefined;
  /** The address that worked last, or a newly advertised one. */
  #likeliest: string;

  constructor(address: string, isAdvertised: boolean) {
    this.current = address;
    this.#likeliest = address;
    if (isAdvertised) this.#advertised = address;
    else this.#found = address;
  }

  get count(): number {
    return this.all.length;
  }

  get isAdvertised(): boolean {
    return this.current === this.#advertised;
  }

  get all(): string[] {
    return [this.#advertised, this.#found].filter((address) => address !== undefined);
  }

  has(address: string): boolean {
    return address === this.#advertised || address === this.#found;
  }

  /** True: the address is new. It is tried next, unless the node is connected at a found address. */
  advertise(address: string, isUp: boolean): boolean {
    if (address === this.#advertised) return false;
    if (!isUp || this.isAdvertised) this.#prefer(address);
    this.#advertised = address;
    if (address === this.#found) this.#found = undefined;
    return true;
  }

  /** The node has responded at this address. */
  find(address: string): void {
    if (address !== this.#advertised) this.#found = address;
    this.#prefer(address);
  }

  /** Forgets the failed attempts. */
  rewind(): void {
    this.current = this.#likeliest;
  }

  /** An attempt at this address has failed. */
  failed(address: string): void {
    if (address === this.current) this.current = this.all.find((other) => other !== address) ?? address;
  }

  #prefer(address: string): void {
    this.#likeliest = address;
    this.current = address;
  }
}

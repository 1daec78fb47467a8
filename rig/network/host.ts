/** The hosts of a network, and how faults name the packets between them. */

export interface Host {
  readonly ip: string;
  /** The words before a command that run it on this host. The command keeps the launcher's pid. */
  readonly launcher: readonly string[];
}

/** The packets of one direction. An end that is left out stands for all hosts. */
export type Path = { readonly from: Host; readonly to?: Host } | { readonly from?: Host; readonly to: Host };

/** Both directions between two hosts, or between one host and all others. */
export function bothWays(host: Host, other?: Host): Path[] {
  return [
    { from: host, ...(other && { to: other }) },
    { to: host, ...(other && { from: other }) },
  ];
}

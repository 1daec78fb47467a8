/** Explains responses that do not come from etcd's JSON gateway, and says what to do. */

/** Enough to recognise a page. */
const EXCERPT_LENGTH_MAX = 120;
/** Versions without the path /v3/. */
const TOO_OLD = /^(2\.|3\.[0-3]\.)/;

export interface Diagnosis {
  readonly cause: string;
  readonly remedy: string;
}

export const NOT_ETCD: Diagnosis = {
  cause: "the server is not etcd's JSON gateway",
  remedy: 'Give --registry a client URL of etcd (usually port 2379); a proxy in between must pass on all of /v3/.',
};

/** `said` is the server's response. `version` is set if the server says that it is etcd. */
export function diagnose(said: string, version: string | undefined): Diagnosis {
  if (/HTTP request to an HTTPS server|sent to HTTPS port/.test(said)) {
    return { cause: 'the server expects TLS', remedy: 'Write https:// in --registry.' };
  }
  if (said.includes('CommonName')) {
    return {
      cause: "etcd's JSON gateway refuses client certificates while etcd has users",
      remedy: 'Start etcd without --client-cert-auth, or turn its authentication off.',
    };
  }
  if (version === undefined) return NOT_ETCD;
  const etcd = `etcd ${excerptOf(version)}`;
  if (TOO_OLD.test(version)) return { cause: `${etcd} is too old`, remedy: 'Upgrade it to 3.4 or later.' };
  return {
    cause: `${etcd} has its JSON gateway off, or this is its peer port`,
    remedy:
      "Add `enable-grpc-gateway: true` to etcd's --config-file, or start it with --enable-grpc-gateway, and give " +
      '--registry its client port.',
  };
}

/** The beginning of a server's text, on one line and without control characters. */
export function excerptOf(text: string): string {
  return text
    .slice(0, EXCERPT_LENGTH_MAX)
    .replace(/[\s\p{Cc}]+/gu, ' ')
    .trim();
}

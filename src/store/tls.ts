/** The part of the addon that is about TLS (native/tls/): certificates, and the encryption of single connections. */

/** Paths of PEM files. */
export interface CertificateFiles {
  /** The node's own certificate, and behind it the intermediate ones up to an authority. */
  readonly certificate: string;
  readonly key: string;
  readonly authorities: string;
  /** Clients need a certificate that an authority has signed, too. */
  readonly mustClientsProve: boolean;
}

/** The content of those files. */
export type CertificatePems = Readonly<Record<'cert' | 'key' | 'ca', string>>;

/** A node's certificate and key, and the authorities that it trusts. */
export interface NativeCertificates {
  /** Replaces them, for new connections. @throws Error `TLS`, and then everything stays as it was */
  read(pems: CertificatePems): void;
  /** Begins the encryption of a connection that this node opens. */
  dial(): NativeTlsStream;
  /** The same for the other end. */
  accept(): NativeTlsStream;
}

/** The encryption of one connection. It has no socket until a worker adopts the connection. */
export interface NativeTlsStream {
  /** Takes the bytes that arrived; none to begin. Returns the decrypted bytes, and the bytes to send in return. */
  receive(bytes: Uint8Array): {
    readonly plain: Buffer;
    readonly output: Buffer;
    /** The handshake is done, so it is known who is at the other end. */
    readonly isOpen: boolean;
    /** Why the connection cannot go on; empty if it can. */
    readonly failure: string;
  };
  /** Encrypts. */
  send(bytes: Uint8Array): Buffer;
  /** See TlsState. */
  binding(): Buffer;
}

/** A connection's encryption, as seen from outside. */
export interface TlsState {
  /** The other end has a certificate that is good for nodes, and not only for clients. */
  readonly isNode: boolean;
  /** 32 bytes from the handshake that both ends have, and nobody between them. */
  readonly binding: Buffer;
  /** The certificate that this node showed on this connection, in DER. */
  readonly certificate: Buffer;
}

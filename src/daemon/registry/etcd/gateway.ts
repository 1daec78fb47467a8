/**
 * etcd v3 over its JSON gateway: POST requests over HTTP, responses and streams of JSON, 64-bit numbers as strings,
 * keys and values in base64. This file chooses the member to call, and tells from an error whether the call may be
 * repeated. The requests are in records.ts, lease.ts and watch.ts.
 *
 * A call goes to the member that responded last. If that one refuses or does not respond, the call goes to the next
 * member, provided that repeating it does no harm or that it was never sent. Each step has a deadline (deadline.ts).
 */
import { once } from 'node:events';
import {
  type ClientRequest,
  Agent as HttpAgent,
  request as httpRequest,
  type IncomingMessage,
  type RequestOptions,
} from 'node:http';
import { Agent as HttpsAgent, request as httpsRequest } from 'node:https';
import { rootCertificates } from 'node:tls';
import { z } from 'zod';
import { isForServersOnly } from '../../../client/connection/own-certificate.js';
import { backoffMs, reasonOf } from '../../../protocol/index.js';
import { contentOf, readBody } from '../../../system/body.js';
import { monotonicMs } from '../../../system/clock.js';
import type { EtcdUser } from '../../config/registry-location.js';
import { ServerCertificate } from '../server-certificate.js';
import { limitSteps } from './deadline.js';
import { type Diagnosis, diagnose, excerptOf, NOT_ETCD } from './diagnosis.js';

/** How long a member may take to respond. A linearizable read takes a round trip between members, an election 1 s. */
const TRY_MS_MAX = 2_000;
/** Records are small, so a larger response is not from our registry. */
const RESPONSE_BYTES_MAX = 64 * 2 ** 20;
/** A single member is tried twice, because it may have closed the connection of the last call. */
const TRIES_MIN = 2;

/** gRPC status codes that are worth another attempt: cancelled, deadline exceeded, unavailable. */
const TRANSIENT_CODES: readonly number[] = [1, 4, 14];
const NOT_FOUND_CODE = 5;
/** Every error of the gateway has a gRPC code, which streaming calls nest. A proxy may put its 5xx there. */
const GRPC_CODE = /"(grpc_)?code": ?(\d\d?|5\d\d)\b/;
const NOT_FOUND_STATUS = 404;
/** HTTP statuses of a proxy whose etcd is down or busy. */
const BUSY_STATUSES: readonly number[] = [408, 429, 502, 503, 504];
/** etcd's message for a token that has expired, is older than the last change of its users, or is missing. */
const OLD_TOKEN = /invalid auth token|auth store is old|user name is empty/;
/** An etcd that was replaced by an empty one has no users, and takes calls without a token. */
const NO_USERS = /authentication is not enabled/;
/** The shortest pause between two sign-ins on suspicion. Each costs an etcd that may be overloaded a bcrypt hash. */
const RENEWAL_PAUSE_MS = 5_000;
/** The time for a sign-in doubles while a member misses it: etcd finishes the hash of one that was given up. */
const SIGN_IN_TIME = { firstMs: TRY_MS_MAX, msMax: 8_000 };

/** Permission denied, resource exhausted (the NOSPACE alarm), data loss (the CORRUPT alarm). */
const UNWRITABLE_CODES: readonly number[] = [7, 8, 15];

/**
 * Up to 3.5 etcd sends the reason as `error` and as `message`, since 3.6 only as `message`
 * (https://github.com/etcd-io/etcd/issues/21100). Streaming calls nest it in `error`.
 */
const ErrorResponse = z.object({
  error: z.union([z.string(), z.object({ message: z.string() }).transform(({ message }) => message)]).optional(),
  message: z.string().optional(),
  // A proxy may send JSON too, with a code that is not gRPC's.
  code: z.int().min(1).max(16).optional().catch(undefined),
});

export class EtcdError extends Error {
  override readonly name = 'EtcdError';

  /** `code`: the gRPC status code, if etcd responded. `isUnsent`: the call never reached etcd. */
  constructor(
    message: string,
    readonly code?: number,
    readonly isUnsent = false,
  ) {
    super(message);
  }

  get isNotFound(): boolean {
    return this.code === NOT_FOUND_CODE;
  }

  get isUnwritable(): boolean {
    return this.code !== undefined && UNWRITABLE_CODES.includes(this.code);
  }

  /** The call was not made: sign in again first. */
  get isSignedOut(): boolean {
    return OLD_TOKEN.test(this.message);
  }

  /** Another member may respond: etcd has not decided about the call. */
  get isTransient(): boolean {
    return this.code === undefined || TRANSIENT_CODES.includes(this.code);
  }
}

/** Something responds, but not etcd's gateway. A node waits, because the operator may correct the server. */
export class NoGatewayError extends EtcdError {
  /** The two parts of the message. */
  readonly diagnosis: Diagnosis;

  constructor(url: string, said: string, { cause, remedy }: Diagnosis) {
    const found = `${cause} (${url}: ${said})`;
    super(`${found}. ${remedy}`);
    this.diagnosis = { cause: found, remedy };
  }
}

export interface CallOptions<T> {
  readonly path: string;
  readonly body: unknown;
  readonly schema: z.ZodType<T>;
  readonly isRepeatable: boolean;
  readonly tryMsMax?: number;
}

export interface StreamOptions<T> {
  readonly path: string;
  readonly body: unknown;
  readonly message: z.ZodType<T>;
  readonly onMessage: (message: T) => void;
}

export interface EtcdStream {
  /** Resolves when the stream is over, however it ended. */
  readonly ended: Promise<void>;
  close(): void;
}

/** A node's certificates, or those of a command, which may be an authority alone. */
export interface EtcdCertificates {
  read(): { readonly ca: Buffer | string } & Partial<Record<'cert' | 'key', Buffer | string | undefined>>;
  follow?(onRenewed: () => void): void;
}

export interface GatewayOptions {
  readonly endpoints: readonly string[];
  readonly user?: EtcdUser | undefined;
  readonly certificates?: EtcdCertificates | undefined;
}

export class EtcdGateway {
  readonly certificate = new ServerCertificate();
  #agents: { readonly http: HttpAgent; readonly https: HttpsAgent };
  /** Their addresses, in the order in which they are asked. */
  readonly #members: string[];
  /** Proves that the user has signed in. Empty: etcd has no users. */
  #token: string | undefined;
  /** Concurrent calls share one sign-in, because each costs etcd a bcrypt hash. */
  #signingIn: Promise<string> | undefined;
  /** Sign-ins in a row that each member has received, and not responded to in time. */
  readonly #lateSignIns = new Map<string, number>();
  #renewAtMs = 0;

  constructor(private readonly options: GatewayOptions) {
    const { endpoints, certificates } = options;
    this.#members = [...endpoints];
    let own = certificates?.read();
    this.#agents = agentsWith(own);
    certificates?.follow?.(() => {
      this.close();
      const renewed = certificates.read();
      // An etcd that asks for a certificate would refuse this one, while the previous one works until it expires.
      own = isForServersOnly(String(renewed.cert)) ? { ...own, ca: renewed.ca } : renewed;
      this.#agents = agentsWith(own);
    });
  }

  /** Connections that are in use end with their calls. */
  close(): void {
    this.#agents.http.destroy();
    this.#agents.https.destroy();
  }

  /** @throws EtcdError */
  async call<T>(options: CallOptions<T>): Promise<T> {
    const { user } = this.options;
    const triesMax = Math.max(this.#members.length, TRIES_MIN);
    for (let tries = 1; ; tries++) {
      const member = this.#preferred;
      let token = this.#token;
      try {
        if (user !== undefined) token ??= await this.#signIn(member, user);
        return await this.#callAt(member, options, token);
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        if (error.isTransient) this.#avoid(member);
        if (user && token && token === this.#token && error.isTransient && !error.isUnsent) this.#renewToken(user);
        // Another call may have signed in again already.
        if (error.isSignedOut && this.#token === token) this.#token = undefined;
        const mayRepeat = error.isUnsent || error.isSignedOut || (options.isRepeatable && error.isTransient);
        if (tries >= triesMax || !mayRepeat) throw error;
      }
    }
  }

  /** Opens a stream of messages, one a line, at the preferred member; when it ends, another one is preferred. */
  stream<T>({ path, body, message, onMessage }: StreamOptions<T>): EtcdStream {
    const member = this.#preferred;
    // Makes a member without a leader end its streams instead of staying silent.
    const request = this.#post(`${member}${path}`, body, this.#token, { 'grpc-metadata-hasleader': 'true' });
    // The first message says that the stream is open, and comes at once.
    const liftDeadline = limitSteps(request, TRY_MS_MAX);
    let partial = '';
    const take = (text: string): void => {
      const lines = (partial + text).split('\n');
      partial = lines.pop() ?? '';
      if (partial.length > RESPONSE_BYTES_MAX) request.destroy();
      for (const line of lines.filter((one) => one !== '')) {
        liftDeadline();
        const parsed = message.safeParse(contentOf(line));
        if (parsed.success) onMessage(parsed.data);
        else request.destroy();
      }
    };
    request.on('socket', (socket) => socket.unref());
    request.on('response', (response) => {
      response.setEncoding('utf8').on('data', take);
      response.on('error', () => request.destroy());
    });
    // The reason does not matter: the caller reads everything again, and meets a lasting error then.
    request.on('error', () => request.destroy());
    const ended = new Promise<void>((resolve) => {
      request.on('close', () => {
        liftDeadline();
        this.#avoid(member);
        resolve();
      });
    });
    return { ended, close: () => request.destroy() };
  }

  /**
   * A token names a Raft index, and etcd waits for that index before it judges the token. An etcd that was restored
   * counts from the beginning, so calls with an old token hang (https://github.com/etcd-io/etcd/issues/11377). etcd may
   * also just be slow, so the token stays in use until there is a new one: keep-alives must not wait for a sign-in.
   */
  #renewToken(user: EtcdUser): void {
    if (monotonicMs() < this.#renewAtMs) return;
    this.#renewAtMs = monotonicMs() + RENEWAL_PAUSE_MS;
    const old = this.#token;
    this.#signIn(this.#preferred, user).catch((error: EtcdError) => {
      // The next call then signs in itself, and reports the refusal.
      if (!error.isTransient && this.#token === old) this.#token = undefined;
    });
  }

  #signIn(member: string, user: EtcdUser): Promise<string> {
    this.#signingIn ??= this.#authenticate(member, user)
      .catch((error: Error) => (NO_USERS.test(error.message) ? { token: '' } : Promise.reject(error)))
      .then(({ token }) => {
        this.#token = token;
        return token;
      })
      .finally(() => {
        this.#signingIn = undefined;
      });
    return this.#signingIn;
  }

  async #authenticate(member: string, user: EtcdUser): Promise<{ token: string }> {
    const call = { path: '/v3/auth/authenticate', body: user, schema: z.object({ token: z.string() }) };
    const late = this.#lateSignIns.get(member) ?? 0;
    const beganMs = monotonicMs();
    try {
      const result = await this.#callAt(member, {
        ...call,
        isRepeatable: true,
        tryMsMax: backoffMs(late, SIGN_IN_TIME),
      });
      this.#lateSignIns.clear();
      return result;
    } catch (error) {
      const isLate = error instanceof EtcdError && !error.isUnsent && monotonicMs() - beganMs > TRY_MS_MAX / 2;
      this.#lateSignIns.set(member, isLate ? late + 1 : 0);
      throw error;
    }
  }

  async #callAt<T>(member: string, options: CallOptions<T>, token?: string): Promise<T> {
    const { path, body, schema, tryMsMax = TRY_MS_MAX } = options;
    const url = `${member}${path}`;
    const { status, text } = await this.#exchange(this.#post(url, body, token), url, tryMsMax);
    const content = contentOf(text);
    const parsed = status === 200 ? schema.safeParse(content) : undefined;
    if (parsed?.success) return parsed.data;
    const refusal = ErrorResponse.safeParse(content).data;
    const said = refusal?.error ?? refusal?.message ?? `HTTP status ${status}: ${excerptOf(text)}`;
    if (GRPC_CODE.test(text) || BUSY_STATUSES.includes(status)) throw new EtcdError(`${url}: ${said}`, refusal?.code);
    const version = status === NOT_FOUND_STATUS ? await this.#versionAt(member) : undefined;
    throw new NoGatewayError(url, said, diagnose(said, version));
  }

  /** Undefined: the server does not say that it is etcd. Etcd responds to this without its gateway too. */
  async #versionAt(member: string): Promise<string | undefined> {
    const url = `${member}/version`;
    const response = await this.#exchange(this.#request(url, { method: 'GET' }).end(), url, TRY_MS_MAX).catch(() => {
      // The caller has an error to report already, and the version would only have made it more exact.
    });
    return z.object({ etcdserver: z.string() }).safeParse(contentOf(response?.text ?? '')).data?.etcdserver;
  }

  async #exchange(request: ClientRequest, url: string, tryMsMax: number): Promise<{ status: number; text: string }> {
    let isConnected = false;
    request.on('socket', (socket) => {
      isConnected = !socket.connecting;
      // A reused connection never emits `connect`, and would only collect listeners.
      if (socket.connecting) {
        socket.once('connect', () => {
          isConnected = true;
        });
      }
    });
    // Once the response has begun, its reader gets the error too.
    request.on('error', () => {});
    const liftDeadline = limitSteps(request, tryMsMax);
    try {
      const [response] = (await once(request, 'response')) as [IncomingMessage];
      const tooLarge = () => new Error(`an answer of more than ${RESPONSE_BYTES_MAX} bytes`);
      const bytes = await readBody(response, RESPONSE_BYTES_MAX, tooLarge);
      return { status: response.statusCode ?? 0, text: bytes.toString() };
    } catch (error) {
      request.destroy();
      // Node's HTTP parser says this of a response that does not begin with `HTTP/`.
      if ((error as NodeJS.ErrnoException).code === 'HPE_INVALID_CONSTANT')
        throw new NoGatewayError(url, 'no HTTP', NOT_ETCD);
      const isAlert = /ALERT_(BAD_CERTIFICATE|CERTIFICATE_|UNKNOWN_CA)/.test(String((error as { code?: string }).code));
      const why = isAlert
        ? 'etcd wants a client certificate of its authority (--tls-cert, --tls-key)'
        : reasonOf(error);
      throw new EtcdError(`${url}: ${why}`, undefined, !isConnected);
    } finally {
      liftDeadline();
    }
  }

  #post(url: string, body: unknown, token: string | undefined, headers: Record<string, string> = {}): ClientRequest {
    const bytes = Buffer.from(JSON.stringify(body));
    const options = {
      method: 'POST',
      headers: {
        ...headers,
        'content-type': 'application/json',
        'content-length': bytes.length,
        ...(token && { authorization: token }),
      },
    };
    return this.#request(url, options).end(bytes);
  }

  #request(url: string, options: RequestOptions): ClientRequest {
    return url.startsWith('https:')
      ? this.certificate.observe(httpsRequest(url, { ...options, agent: this.#agents.https }))
      : httpRequest(url, { ...options, agent: this.#agents.http });
  }

  get #preferred(): string {
    return this.#members[0] as string;
  }

  /** Puts a member last, unless another call has already done so. */
  #avoid(member: string): void {
    if (this.#preferred === member) this.#members.push(...this.#members.splice(0, 1));
  }
}

function agentsWith(own: ReturnType<EtcdCertificates['read']> | undefined): { http: HttpAgent; https: HttpsAgent } {
  const tls = own && { cert: own.cert, key: own.key, ca: [...rootCertificates, own.ca.toString()] };
  return {
    http: new HttpAgent({ keepAlive: true }),
    https: new HttpsAgent({ keepAlive: true, maxCachedSessions: 0, ...tls }),
  };
}

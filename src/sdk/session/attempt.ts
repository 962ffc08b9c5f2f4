/** One attempt to send a request. The session decides about retries. */
export type Attempt = {
  /** The time limit in milliseconds, in addition to `waitMs`. */
  readonly timeoutMs: number;
  /** How long the endpoint may hold a long poll before it responds. It is 0 for a retry. */
  readonly waitMs?: number;
  readonly signal: AbortSignal;
  /** The same for all attempts of a write. */
  readonly idempotencyKey: string | undefined;
  /** Prefers the leader's gateway. A request that cannot be repeated would fail with that leader. */
  readonly prefersLeader?: boolean;
  /** With `prefersLeader`, does so only if that gateway is about as near as the current one. */
  readonly staysNear?: boolean;
  /** While a response keeps arriving, the attempt may outlast `timeoutMs`, up to this duration. */
  readonly arrivalMaxMs?: number;
  /** A large request may lengthen `timeoutMs` up to this duration. */
  readonly uploadMaxMs?: number;
  /** Allows the attempt to use the gateway's socket. */
  readonly isShareable?: boolean;
  /** Without a response by then, other requests go to the next endpoint. This one runs on. */
  readonly failOverAfterMs?: number;
};

/** The properties of a transport that a session needs, whatever requests it carries. */
export type Endpoints = {
  /** Number of endpoints that attempts can go to. */
  readonly endpointCount: number;
  /** Maximum number of requests in flight. */
  readonly concurrencyMax: number;
  /** True if one attempt fails over and deduplicates by itself, until its timeout. */
  readonly retriesItself: boolean;
  close(): void;
};

const header = (type: 'integer' | 'string', description: string) => ({
  description,
  schema: { type },
});

/** The response headers, as OpenAPI header objects. */
export const responseHeaders = {
  'X-Request-Id': header('string', "The request ID, as it appears in the gateway's log."),
  'X-Raft-Index': header('integer', "The log index. Pass it as a later read's `minIndex`."),
  'X-Raft-Term': header('integer', 'The Raft term.'),
  'X-Raft-Gateway': header(
    'string',
    "`leader` if the gateway runs in the leader's process, or else `forwarding`; then `; cluster=ID`.",
  ),
  'X-Shared-Calls': header('integer', 'How many such calls one `POST /v1/calls` may carry.'),
  'X-Raft-Server': header('string', 'The server that served the read.'),
  'X-Raft-Consistency': header('string', 'The consistency level of the read.'),
  'X-Raft-Lease-Remaining-Ms': header('integer', 'The time left on the leader lease.'),
  'X-Raft-Stale-Ms': header('integer', 'An upper bound on the staleness of the data.'),
  'X-Raft-Revision': header('integer', 'The revision at which the keys were read.'),
  'X-Raft-Missing': header('string', 'The servers that could not be reached.'),
  'X-Raft-Missing-Reason': header('string', 'Why each could not be reached. Percent-encoded.'),
  'Idempotent-Replayed': header('string', '`true` if this is the result of an earlier request.'),
  'Idempotency-Window-Seconds': header('integer', 'How long idempotency keys are retained.'),
  'X-Version': header('integer', 'The number of writes since the key was created.'),
  'X-Create-Revision': header('integer', 'The revision that created the key.'),
  'X-Mod-Revision': header('integer', 'The revision that last changed the key.'),
  'X-Lease': header('integer', 'The lease to which the key is attached.'),
  'X-TTL-Ms': header('integer', "The time left on the key's lease."),
  ETag: header('string', "The key's `mod_revision` in quotes, for `If-Match`."),
  'Retry-After': header('integer', 'Seconds to wait before a retry. Sent for transient errors.'),
  'WWW-Authenticate': header('string', 'The Bearer challenge (RFC 6750).'),
} as const;
export type ResponseHeader = keyof typeof responseHeaders;

export const readHeaders: readonly ResponseHeader[] = [
  'X-Raft-Index',
  'X-Raft-Term',
  'X-Raft-Server',
  'X-Raft-Consistency',
  'X-Raft-Lease-Remaining-Ms',
  'X-Raft-Stale-Ms',
];

export const writeHeaders: readonly ResponseHeader[] = [
  'X-Raft-Index',
  'X-Raft-Term',
  'X-Raft-Gateway',
  'Idempotent-Replayed',
  'Idempotency-Window-Seconds',
];

export const referToHeaders = (names: readonly ResponseHeader[]): object =>
  Object.fromEntries(
    ['X-Request-Id', ...names].map(name => [name, { $ref: `#/components/headers/${name}` }]),
  );

import { clientMutants } from './client-mutants.ts';
import { followerMutants } from './follower-mutants.ts';
import { httpAccessMutants } from './http-access-mutants.ts';
import { inFile, type Mutant, withFocus } from './mutant.ts';

const gatewayMutant = withFocus('gateway');

const host = 'gateway/http/guards/host-check.ts';
const page = 'formats/journal-gap.ts';
const member = 'client/cluster/member-view.ts';
const claims = 'client/jobs/claims.ts';
const health = 'client/cluster/health.ts';
const feed = 'client/watch/watch-feed.ts';
const watchEvents = 'api/watch-events.ts';
const idempotency = 'gateway/http/request/idempotency.ts';

/** Mutants of the gateway and the client library. */
export const gatewayMutants: readonly Mutant[] = [
  ...followerMutants,
  ...httpAccessMutants,
  ...clientMutants,
  gatewayMutant(
    'standard clients: a cache may store responses',
    inFile('gateway/http/guards/origin-check.ts', "'Cache-Control': 'no-store',", ''),
  ),
  gatewayMutant(
    'standard clients: a stream limit closes an EventSource that resumes',
    inFile('gateway/http/event-source.ts', 'status !== 429 && ', ''),
  ),
  gatewayMutant(
    'standard clients: an outage closes an EventSource that resumes',
    inFile('gateway/http/event-source.ts', ' && status < 500', ''),
  ),
  gatewayMutant(
    'standard clients: an EventSource reconnects for ever after a loss',
    inFile('gateway/http/event-source.ts', ' || (status !== 429 && status < 500)', ''),
  ),
  gatewayMutant(
    'standard clients: a refused stream never gives up',
    inFile('sdk/session/reconnect-policy.ts', 'this.#refusedMs > this.#timeoutMs', 'false'),
  ),
  gatewayMutant(
    'standard clients: an outage counts as a refusal',
    inFile(
      'sdk/session/reconnect-policy.ts',
      'if (this.#isRefused) this.#refusedMs',
      'this.#refusedMs',
    ),
  ),
  gatewayMutant(
    'replay buffers: a shared stream replays removed entries',
    inFile(feed, 'this.startAfter(this.#publishedRevision);', ''),
  ),
  gatewayMutant(
    'replay buffers: a gateway replays removed entries',
    inFile('gateway/watch/watch-hub.ts', 'watch?.noteRemovals(subject.bounds);', 'void 0;'),
  ),
  gatewayMutant(
    'a host name that starts with an IP address is allowed (DNS rebinding)',
    inFile(host, 'isIPv4(name) ||', '/^\\d+\\.\\d+\\.\\d+\\.\\d+/.test(name) ||'),
  ),
  gatewayMutant(
    'a host name that ends with an allowed name is allowed',
    inFile(
      host,
      'normalizeHost(allowedHost) === name',
      'name.endsWith(normalizeHost(allowedHost))',
    ),
  ),
  gatewayMutant(
    'a journal page with a gap is accepted',
    inFile(page, 'seq !== nextSeq', 'seq < nextSeq'),
  ),
  gatewayMutant(
    'a journal page that starts too late is accepted',
    inFile(page, ' && firstEntry.seq <= firstKept', ''),
  ),
  gatewayMutant(
    'an empty journal page is always treated as complete',
    inFile(page, 'return expectedSeq <= lastSeq ? expectedSeq : undefined;', 'return undefined;'),
  ),
  gatewayMutant(
    'a member counts as following regardless of when it was last heard from',
    inFile(
      member,
      'return ageMs + lastRoundAgeMs <= getTimeoutMs(leaderEntry.fact, fact);',
      'return ageMs + lastRoundAgeMs >= 0;',
    ),
  ),
  gatewayMutant(
    'a reachable member counts as following without recent leader heartbeats',
    inFile(member, 'return ageMs + lastRoundAgeMs <=', 'return ageMs <='),
  ),
  gatewayMutant(
    'a member that cannot vote counts towards fault tolerance',
    inFile(health, 'healthyVoters.length - quorumSize', 'followingVoters.length - quorumSize'),
  ),
  gatewayMutant(
    'the health check omits members that have not joined yet',
    inFile(
      health,
      '|| isEstablished(standing)) return problems;',
      '|| problems.length === 0) return problems;',
    ),
  ),
  gatewayMutant(
    'the watch cursor advances before a revision is fully delivered',
    inFile(
      watchEvents,
      'if (events[index + 1]?.[2] !== revision) seenRevision = revision;',
      'seenRevision = revision;',
    ),
  ),
  gatewayMutant(
    'a resumed watch repeats the last revision',
    inFile(watchEvents, 'revision > seenRevision);', 'revision >= seenRevision);'),
  ),
  gatewayMutant(
    'a watch closed for being too slow still receives pings',
    inFile('gateway/http/sse-response.ts', 'if (!this.#isEnded) this', 'if (this.seen >= 0) this'),
  ),
  gatewayMutant(
    'the idempotency fingerprint omits the query string',
    inFile(idempotency, 'ctx.path, query,', 'ctx.path,'),
  ),
  gatewayMutant(
    'the idempotency fingerprint omits the body',
    inFile(idempotency, '.update(body)', '.update(body.subarray(1e9))'),
  ),
  gatewayMutant(
    'the idempotency fingerprint omits Content-Type',
    inFile(idempotency, "[...headerNames, 'Content-Type']", '[...headerNames]'),
  ),
  gatewayMutant(
    'the idempotency fingerprint omits conditional headers',
    inFile(idempotency, "[...headerNames, 'Content-Type']", "['Content-Type']"),
  ),
  gatewayMutant(
    'the idempotency fingerprint includes the request deadline',
    inFile(idempotency, "'Content-Type']", "'Content-Type', 'X-Deadline-Ms']"),
  ),
  gatewayMutant(
    'a key cursor with a revision below 1 is accepted',
    inFile('api/kv/key-cursor.ts', ' || revision < 1', ''),
  ),
  gatewayMutant(
    'a forged cursor can reach reserved keys',
    inFile('api/kv/key-cursor.ts', ' && !isReservedKey(start)', ''),
  ),
  gatewayMutant(
    'a forged cursor with an oversized key is accepted',
    inFile('api/kv/key-cursor.ts', '(start, keyMaxBytes)', '(start, cursorMaxLength)'),
  ),
  gatewayMutant(
    'a content type that is invalid in an HTTP header is stored',
    inFile('api/kv/content-type.ts', '.regex(headerValuePattern,', '.regex(/^/,'),
  ),
  gatewayMutant(
    'an invalid stored content type is sent in the response',
    inFile('api/kv/content-type.ts', '? type : fallbackType', '? type : type'),
  ),
  gatewayMutant(
    'a key range whose start is after its end is accepted',
    inFile('api/kv/key-range.ts', "end !== '' && start >= end", "end !== '' && start === end"),
  ),
  gatewayMutant(
    'a watch event omits prev for a newly created key',
    inFile(
      watchEvents,
      'withPrevious ? { prev: previousBody }',
      'withPrevious && previousBody ? { prev: previousBody }',
    ),
  ),
  gatewayMutant(
    'a watch event includes prev although it was not requested',
    inFile(
      watchEvents,
      'withPrevious ? { prev: previousBody }',
      'withPrevious || previousBody ? { prev: previousBody }',
    ),
  ),
  gatewayMutant(
    'a job delayed by a reconnect is delivered without renewing its lease',
    inFile(claims, 'this.#hasConnectedBefore = true;', ''),
  ),
  gatewayMutant(
    'a delayed job is delivered although its renewal was rejected',
    inFile(claims, "?.type === 'accepted'", ' !== undefined'),
  ),
  gatewayMutant(
    'a stopping gateway does not release jobs that are in flight',
    inFile(claims, 'this.#abandonedRequests.size + this.#inFlightCount', 'this.#inFlightCount'),
  ),
  gatewayMutant(
    'watch feed: a subscriber joins across a gap',
    inFile(feed, 'start <= through', 'start <= through + 1'),
  ),
  gatewayMutant(
    'watch feed: dropped changes still count as buffered',
    inFile(feed, 'this.startAfter(this.#routing.revision(change));', ''),
  ),
  gatewayMutant(
    'watch feed: the last revision is delivered twice',
    inFile(feed, '(change) > subscriber.through', '(change) >= subscriber.through'),
  ),
  gatewayMutant(
    'deleteRange does not validate its selector',
    inFile('client/kv/text-keys.ts', 'keyArgumentChecks.deleteRange(range);', ''),
  ),
  gatewayMutant(
    'deleteRange takes an empty prefix for all keys',
    inFile('client/arguments/key-arguments.ts', 'prefix || start', 'prefix !== undefined || start'),
  ),
];

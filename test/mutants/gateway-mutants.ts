import { aimedAt, inFile, type Mutant } from './mutant.ts';

const gatewayMutant = aimedAt('gateway');

const host = 'gateway/http/guards/host-check.ts';
const page = 'client/read/journal-page.ts';
const member = 'client/cluster/member-view.ts';
const claims = 'client/jobs/claims.ts';
const health = 'client/cluster/health.ts';
const feed = 'client/watch/watch-feed.ts';
const words = 'api/watch-events.ts';
const idempotency = 'gateway/http/request/idempotency.ts';

/** Bugs in what a client server decides on its own. */
export const gatewayMutants: readonly Mutant[] = [
  gatewayMutant(
    'a name that begins like an address is served (DNS rebinding)',
    inFile(host, 'isIPv4(name) ||', '/^\\d+\\.\\d+\\.\\d+\\.\\d+/.test(name) ||'),
  ),
  gatewayMutant(
    'a name that ends like a listed one is served',
    inFile(host, 'withoutDot(other) === name', 'name.endsWith(withoutDot(other))'),
  ),
  gatewayMutant(
    'a page of objects may leave some out in the middle',
    inFile(page, 'seq !== first.seq + at', 'seq < first.seq + at'),
  ),
  gatewayMutant(
    'a page of objects may begin too late',
    inFile(page, ' && first.seq <= firstKept', ''),
  ),
  gatewayMutant(
    'an empty page is whole, whatever there is',
    inFile(page, 'return expected <= lastSeq ? expected : undefined;', 'return undefined;'),
  ),
  gatewayMutant(
    'whoever the leader has ever heard follows it',
    inFile(
      member,
      'return ageMs + seenAgeMs <= own.fact.timing.electionTimeoutMs;',
      'return ageMs + seenAgeMs >= 0;',
    ),
  ),
  gatewayMutant(
    'a server that speaks, and has seen no round of the leader for long, follows it',
    inFile(member, 'return ageMs + seenAgeMs <=', 'return ageMs <='),
  ),
  gatewayMutant(
    'a voter without a vote helps to survive failures',
    inFile(health, 'sound.length - quorumSize', 'following.length - quorumSize'),
  ),
  gatewayMutant(
    'whoever is awaited is not missed',
    inFile(
      health,
      "|| standing === 'voter') return inWay;",
      '|| inWay.length === 0) return inWay;',
    ),
  ),
  gatewayMutant(
    'an event counts as seen before its revision is told whole',
    inFile(words, 'if (told[place + 1]?.[2] !== revision) seen = revision;', 'seen = revision;'),
  ),
  gatewayMutant(
    'who comes back is told the last revision once more',
    inFile(words, 'revision > seen);', 'revision >= seen);'),
  ),
  gatewayMutant(
    'a watcher that was told that it is too slow is still pinged',
    inFile(
      'gateway/http/sse-response.ts',
      'if (!this.#response.writableEnded) this',
      'if (this.seen >= 0) this',
    ),
  ),
  gatewayMutant(
    'what was asked in the query has no part in what an idempotency key was used for',
    inFile(idempotency, 'ctx.path, ctx.querystring,', 'ctx.path,'),
  ),
  gatewayMutant(
    'the body has no part in what an idempotency key was used for',
    inFile(idempotency, '.update(body)', '.update(body.subarray(1e9))'),
  ),
  gatewayMutant(
    'the type of a value has no part in what an idempotency key was used for',
    inFile(idempotency, "[...headerNames, 'Content-Type']", '[...headerNames]'),
  ),
  gatewayMutant(
    'conditions have no part in what an idempotency key was used for',
    inFile(idempotency, "[...headerNames, 'Content-Type']", "['Content-Type']"),
  ),
  gatewayMutant(
    'who waits longer asks for something else under an idempotency key',
    inFile(idempotency, "'Content-Type']", "'Content-Type', 'X-Deadline-Ms']"),
  ),
  gatewayMutant(
    'pages go on at no revision',
    inFile('gateway/kv/key-cursor.ts', ' || revision < 1', ''),
  ),
  gatewayMutant(
    "a made-up cursor leads to the cluster's own keys",
    inFile('gateway/kv/key-cursor.ts', ' && !isReserved(start)', ''),
  ),
  gatewayMutant(
    'a made-up cursor begins at a key that there cannot be',
    inFile('gateway/kv/key-cursor.ts', '(start, keyMaxBytes)', '(start, textMaxLength)'),
  ),
  gatewayMutant(
    'a content type that no header can carry is kept',
    inFile('gateway/http/request/content-type.ts', '.regex(inHeader,', '.regex(/^/,'),
  ),
  gatewayMutant(
    'what other doors have kept is served under whatever type it has',
    inFile('gateway/http/request/content-type.ts', '? type : unknownType', '? type : type'),
  ),
  gatewayMutant(
    'a range with its ends turned round is taken for one',
    inFile('gateway/kv/key-range.ts', "end !== '' && start >= end", "end !== '' && start === end"),
  ),
  gatewayMutant(
    'that nothing was there before is not told',
    inFile(words, 'withPrevious ? { prev: before }', 'withPrevious && before ? { prev: before }'),
  ),
  gatewayMutant(
    'what was there before is told to whoever did not ask',
    inFile(words, 'withPrevious ? { prev: before }', 'withPrevious || before ? { prev: before }'),
  ),
  gatewayMutant(
    'a job on its way through a cut arrives with what is left of its lease',
    inFile(claims, 'this.#wasOpen = true;', ''),
  ),
  gatewayMutant(
    'a job on its way is delivered although its renewal was refused',
    inFile(claims, "?.type === 'accepted'", ' !== undefined'),
  ),
  gatewayMutant(
    'a job on its way to a client server that stops is left to its lease',
    inFile(claims, 'this.#abandoned.size + this.#unansweredCount', 'this.#unansweredCount'),
  ),
  gatewayMutant(
    'watch feed: a subscriber joins across a gap',
    inFile(feed, 'this.#bufferedAfter <= through', 'this.#bufferedAfter <= through + 1'),
  ),
  gatewayMutant(
    'watch feed: dropped changes still count as buffered',
    inFile(feed, 'this.#bufferedAfter = this.#routing.revision(change);', ''),
  ),
  gatewayMutant(
    'watch feed: the last revision is delivered twice',
    inFile(feed, '(change) > subscriber.through', '(change) >= subscriber.through'),
  ),
  gatewayMutant(
    'deleteRange does not validate its selector',
    inFile('client/kv/text-keys.ts', 'keyChecks.deleteRange(range);', ''),
  ),
  gatewayMutant(
    'deleteRange takes an empty prefix for all keys',
    inFile('client/arguments/key-arguments.ts', 'if (prefix ||', 'if (prefix !== undefined ||'),
  ),
];

import { inFile, type Mutant, withFocus } from './mutant.ts';

const gatewayMutant = withFocus('gateway');
const channel = 'gateway/calls/stream-channel.ts';
const group = 'client/watch/watch-group.ts';

/** Mutants of the streams on a socket, and of the streams that watches share. */
export const followerMutants: readonly Mutant[] = [
  gatewayMutant(
    'socket streams: the gateway sends without credit',
    inFile(channel, 'this.#creditBytes -= bytes.length;', ''),
  ),
  gatewayMutant(
    'socket streams: a chunk that exceeds the credit loses its rest',
    inFile(channel, 'bytes.length === write.bytes.length', 'bytes.length > 0'),
  ),
  gatewayMutant(
    'socket streams: the streams of a closed socket stay open',
    inFile(channel, 'for (const stream of this.#streams.values()) stream.close();', ''),
  ),
  gatewayMutant(
    'socket streams: the position of a resumed stream is ignored',
    inFile('gateway/calls/run-calls.ts', 'call.body.length > 0', 'false'),
  ),
  gatewayMutant(
    'shared watches: a removal report names streams outside the grant',
    inFile('machines/journal/losses.ts', '{ prefix, from: 1, asOf }', '{ from: 1, asOf }'),
  ),
  gatewayMutant(
    'shared watches: a range that exceeds a grant shares its stream',
    inFile('client/watch/watch-routing.ts', ' && end <= endOfPrefix(prefix)', ''),
  ),
  gatewayMutant(
    'shared watches: a watch that leaves its own stream repeats its changes',
    inFile('client/watch/watch-multiplexer.ts', 'watch.through = through;', ''),
  ),
  gatewayMutant(
    'shared watches: a new tail joins a stream that leaves out its entries',
    inFile(group, '!this.#carriesChangesOf(subscriber)', 'false'),
  ),
  gatewayMutant(
    'shared watches: a new tail replays the buffer of a narrowed stream',
    inFile(group, 'this.#feed?.startAfter(this.#position.through ?? 0);', ''),
  ),
  gatewayMutant(
    'unread tails: a connection follows a later stream of the same name',
    inFile('sdk/client/journal/journal-entries.ts', 'history, beganAfter };', 'history };'),
  ),
  gatewayMutant(
    'unread tails: the first page is that of a later stream of the same name',
    inFile('sdk/client/journal/journal-backlog.ts', '(page.entries[0]?.seq ?? 0) <= last', 'true'),
  ),
  gatewayMutant(
    'resumed tails: a tail with from continues in a later stream of the same name',
    inFile('sdk/client/journal/journal-entries.ts', 'lastSeq <= beganAfter', 'false'),
  ),
];

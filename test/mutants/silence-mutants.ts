import { inFile, type Mutant, mutant } from './mutant.ts';

const election = 'consensus/election/election.ts';
const support = 'consensus/election/pre-vote.ts';
const fruitless = 'consensus/election/stalled-leader.ts';

/** Leaders that are taken for dead, or for living, when they are not. */
export const silenceMutants: readonly Mutant[] = [
  mutant(
    'a leader whose machine refuses connections is dead at once',
    inFile(
      'consensus/election/rounds.ts',
      '? deadAfterRounds * replica.timings.heartbeatIntervalMs',
      '? 0',
    ),
  ),
  mutant(
    'whoever refuses connections is taken for the leader',
    inFile('consensus/election/connection-refused.ts', 'replica.leader !== id || ', ''),
  ),
  mutant(
    'all who have lost a dead leader support each other',
    inFile(
      election,
      "  if (replica.role === 'preCandidate') supportOurselves(replica, turn);\n",
      '  void supportOurselves;\n',
    ),
  ),
  mutant(
    'each word of a candidate takes the support from the one before',
    inFile(support, 'supported !== undefined && comesBefore', 'supported === null && comesBefore'),
  ),
  mutant(
    'a candidate that was not elected in its time keeps its turn',
    inFile(support, '  election.hadTurnAt.set(election.support, now);\n', ''),
  ),
  mutant(
    'who supports another one does not wait for it',
    inFile(
      election,
      "  if (replica.role === 'preCandidate' && isYielding(replica, turn.now)) return;\n",
      '  void isYielding;\n',
    ),
  ),
  mutant(
    'a detour goes on when the leader is reached again',
    inFile(
      'consensus/replication/sync-source.ts',
      "replica.pulling.isDetour && choice.reason === 'leader'",
      'false',
    ),
  ),
  mutant(
    'who asks for what is still on its way to the source is refused',
    inFile('consensus/replication/serve-entries.ts', 'if (isEarly(', 'if (!isEarly && isEarly('),
  ),
  mutant(
    'two neighbours far from the leader go over to each other',
    inFile(
      'consensus/replication/sync-source.ts',
      '(isFirstOfEquals(replica, better) ? 2 : 1)',
      '1',
    ),
    inFile(
      'consensus/replication/sync-source.ts',
      'function isFirstOfEquals',
      'export function isFirstOfEquals',
    ),
  ),
  mutant(
    'a source that brings nothing is kept as long as it speaks',
    inFile('consensus/step.ts', '  leaveIdleSource(replica, turn);\n', '  void leaveIdleSource;\n'),
  ),
  mutant(
    'whoever was alone comes back with turns in mind that nobody else knows of',
    inFile(
      support,
      'if (isQuorum(config, new Set([identity.id, ...heard]))) {',
      'if (heard.length >= 0) {',
    ),
    inFile(support, 'import { isQuorum, memberOf }', 'import { memberOf }'),
  ),
  mutant(
    'support of long ago elects somebody',
    inFile(election, ' &&\n    !isOld(replica, turn.now, known);', ';'),
  ),
  mutant(
    'a source on a slow line is left before it has brought anything, each time anew',
    inFile(
      'consensus/replication/pull-timeout.ts',
      'Math.max(neededMs, ',
      'Math.max(0 * neededMs, ',
    ),
  ),
  mutant(
    'a distant source is left before its first answer can have come',
    inFile('consensus/replication/pull-timeout.ts', 'peer.roundTripMs', '0'),
  ),
  mutant(
    'a leader gives up while the others wait for a snapshot',
    inFile(
      'consensus/state/live-voters.ts',
      ' && last.index >= log.base.index',
      ' && last.index >= 0 * log.base.index',
    ),
  ),
  mutant(
    'a leader that is heard leads on, whether anybody gets what it writes or not',
    inFile(fruitless, 'isNeeded || ', 'isNeeded || replica.leader || '),
  ),
  mutant(
    'a leader gives distant voters no more time than near ones',
    inFile(fruitless, 'roundTripsPerPull = 4', 'roundTripsPerPull = 0'),
  ),
  mutant(
    'a leader gives up while a voter catches up',
    inFile(fruitless, '!isWaiting || heldIndexes !== leadership.heldIndexes', '!isWaiting'),
  ),
  mutant(
    'a leader gives up although nobody could take its place',
    inFile(fruitless, 'isNeeded || ', 'false && isNeeded || '),
  ),
  mutant(
    'a leader that has given up is waited for like a living one',
    inFile(
      'consensus/gossip/envelope.ts',
      '  considerResignation(replica, turn, fact);\n',
      '  void considerResignation;\n',
    ),
  ),
];

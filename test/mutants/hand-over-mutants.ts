import { inFile, type Mutant, withFocus } from './mutant.ts';

const delay = 'consensus/gossip/delay.ts';
const handOver = 'consensus/election/hand-over.ts';
const ranking = 'consensus/election/leader-ranking.ts';
const succession = 'consensus/election/succession.ts';

const handOverMutant = (name: string, file: string, from: string, to: string): Mutant =>
  withFocus('handOver')(`hand-over: ${name}`, inFile(file, from, to));

/** Mutants of the ranking of leaders and of automatic transfers. */
export const handOverMutants: readonly Mutant[] = [
  handOverMutant(
    'a slightly slower leader hands over',
    delay,
    'slowDelayMinMs = 100',
    'slowDelayMinMs = 10',
  ),
  handOverMutant('the slowest of slow servers hands over', delay, 'slowRatio = 4', 'slowRatio = 1'),
  handOverMutant(
    'a busy leader counts as slow',
    delay,
    '!replica.fitness.usesLittleCpu',
    'lateMs < 0',
  ),
  handOverMutant(
    'a break does not restart the wait',
    handOver,
    '  handOver.qualifiedAt = new Map();\n',
    '',
  ),
  handOverMutant(
    'a slow server takes over by its priority',
    handOver,
    '  if (voter.isSlow) return undefined;\n',
    '',
  ),
  handOverMutant(
    'slowness from leading moves the leadership on',
    handOver,
    '2 * delaySampleCount',
    '0 * delaySampleCount',
  ),
  handOverMutant('a replaying leader stays', handOver, "return 'replaying'", 'return undefined'),
  handOverMutant('priorities undo a requested transfer', handOver, '!isRequested && ', ''),
  handOverMutant(
    'slowness undoes a requested transfer',
    handOver,
    'isRequested ? delay.gossipedMs : 0',
    '0',
  ),
  handOverMutant(
    'a relieved server takes over',
    handOver,
    'voter.owner !== handOver.relievedLeader',
    'true',
  ),
  handOverMutant('a drained server takes over', handOver, '!voter.isDrained', 'true'),
  handOverMutant(
    'a crashing server returns each time',
    succession,
    'backoffFactor = 4',
    'backoffFactor = 1',
  ),
  handOverMutant(
    'the ranking ignores priorities',
    ranking,
    '(b.priority ?? 0) - (a.priority ?? 0)',
    '0',
  ),
  handOverMutant('the ranking ignores slowness', ranking, 'compareFlags(a.isSlow, b.isSlow)', '0'),
  handOverMutant('a priority outranks a newer log', ranking, 'logOrder ||', ''),
];

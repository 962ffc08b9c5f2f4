import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { Instance } from '../../../src/machines/services/instance.ts';
import { defaultPolicy, type ServicesState } from '../../../src/machines/services/state.ts';
import { DifferentialLog } from '../differential-log.ts';

type Levels = readonly [n0: number, n1: number];
/** Load levels that the nodes report once per second for a duration. */
type Phase = { readonly levels: Levels; readonly seconds: number };

const phases = (...all: readonly (readonly [Levels, number])[]): readonly Phase[] =>
  all.map(([levels, seconds]) => ({ levels, seconds }));

/** Load profiles and the expected number of moves. All services start on n0. */
export const unevenLoads = [
  {
    what: 'a brief spike moves no service',
    services: 4,
    moves: 0,
    loads: phases([[8, 1], 8], [[4, 3], 9]),
  },
  {
    what: 'only one service moves during the cooldown',
    services: 4,
    moves: 1,
    loads: phases([[8, 1], 60]),
  },
  {
    ...{ what: 'a second service moves after the cooldown', services: 4, moves: 2 },
    loads: phases([[8, 1], 90]),
  },
  {
    what: 'a single service stays if moving it would only reverse the imbalance',
    services: 1,
    moves: 0,
    loads: phases([[8, 1], 60]),
  },
  {
    ...{ what: 'a move is not reversed within two minutes', services: 4, moves: 1 },
    loads: phases([[8, 1], 15], [[1, 8], 120]),
  },
  {
    ...{ what: 'a move can be reversed after ten cooldown periods', services: 4, moves: 3 },
    loads: phases([[8, 1], 90], [[1, 6], 620]),
  },
] as const;

/** Checks the number of moves, and agreement with the model at every step. Returns any failure. */
export function checkRebalancing({ services, moves, loads }: (typeof unevenLoads)[number]) {
  const differential = new DifferentialLog();
  differential.apply(encodeCommand({ type: 'openSession', nonce: '' }));
  differential.apply(encodeCommand({ type: 'raiseLevel', level: supportedFeatureLevel }));
  let sequence = 0;
  let failure: string | undefined;
  const apply = (...success: Operation[]): void => {
    sequence += 1;
    failure ??= differential.run([{ compare: [], success, failure: [] }], sequence);
  };
  const state = (): ServicesState => differential.states['services'] as ServicesState;
  const reportAll = (): void => {
    const all = Array.from(state().instances.entries(), ([, instance]) => instance);
    for (const instance of all) if (instance.state !== 'healthy') apply(createReport(instance));
  };
  apply(heartbeat(1, [1, 10]));
  apply(createDeployment(services));
  reportAll();
  let second = 1;
  for (const { levels, seconds } of loads) {
    for (const end = second + seconds; second < end;) {
      second += 1;
      differential.log.wallMs += 1000;
      apply(heartbeat(second, levels));
      reportAll();
    }
  }
  const reasons = Array.from(state().decisions.entries(), ([, { why }]) => why);
  const moveCount = reasons.filter(why => why.startsWith('rebalancing')).length;
  return (
    failure ??
    (moveCount === moves
      ? undefined
      : `expected ${moves} moves, got ${moveCount}: ${reasons.join('; ')}`)
  );
}

const heartbeat = (sequence: number, levels: Levels): Operation => ({
  op: 'services.renew',
  leader: 'n0',
  isFirst: false,
  nodes: levels.map((level, index) => ({
    ...{ name: `n${index}`, incarnation: 1, sequence },
    standing: {
      ...{ level, cpuMille: 0, memoryMille: 0, capacity: { cpuMille: 2000, memoryMib: 1000 } },
      ...{ shownEpoch: Number.MAX_SAFE_INTEGER, drivers: ['mock'], labels: [] },
      ...{ driverNotes: [], door: undefined, listensOn: [] },
    },
  })),
});

const createDeployment = (replicas: number): Operation => ({
  ...{ op: 'services.deploy', name: 'shop', source: encodeUtf8(''), by: 'somebody' },
  units: Array.from({ length: replicas }, (_, index) => ({
    ...{ name: `web${index}`, services: [`web${index}`], driver: 'mock', replicas: 1 },
    ...{ content: encodeUtf8(''), publishes: [], needs: { cpuMille: 0, memoryMib: 0 } },
    ...{ constraints: [], restart: 'always', order: 'startFirst', mayOverlap: false },
    ...{ startMaxMs: defaultPolicy.graceMs, drainMs: 0 },
  })),
});

/** Builds an agent's report: a clean exit for a stopping instance, otherwise healthy. */
const createReport = ({ id: instance, epoch, state }: Instance): Operation => ({
  ...{ op: 'services.report', instance, epoch, addresses: [], message: encodeUtf8('') },
  ...{ is: state === 'stopping' ? 'ended' : 'healthy', isSuccess: true },
});

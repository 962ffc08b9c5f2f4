import { utf8BytesOf } from '../../../src/common/codec/byte-string.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { knownLevel } from '../../../src/machines/runtime/transaction.ts';
import type { Instance } from '../../../src/machines/services/instance.ts';
import { type ServicesState, usualPolicy } from '../../../src/machines/services/state.ts';
import { LogBesideModel } from '../log-beside-model.ts';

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
export function wrongOfLoads({ services, moves, loads }: (typeof unevenLoads)[number]) {
  const beside = new LogBesideModel();
  beside.apply(encodeCommand({ type: 'openSession', nonce: '' }));
  beside.apply(encodeCommand({ type: 'raiseLevel', level: knownLevel }));
  let sequence = 0;
  let wrong: string | undefined;
  const say = (...success: Operation[]): void => {
    sequence += 1;
    wrong ??= beside.run([{ compare: [], success, failure: [] }], sequence);
  };
  const state = (): ServicesState => beside.states['services'] as ServicesState;
  const areWell = (): void => {
    const all = Array.from(state().instances.entries(), ([, one]) => one);
    for (const one of all) if (one.state !== 'healthy') say(isNow(one));
  };
  say(heard(1, [1, 10]));
  say(deploymentOf(services));
  areWell();
  let second = 1;
  for (const { levels, seconds } of loads) {
    for (const end = second + seconds; second < end; ) {
      second += 1;
      beside.log.wallMs += 1000;
      say(heard(second, levels));
      areWell();
    }
  }
  const made = Array.from(state().decisions.entries(), ([, { why }]) => why);
  const moved = made.filter(why => why.includes('has load')).length;
  return (
    wrong ??
    (moved === moves ? undefined : `expected ${moves} moves, got ${moved}: ${made.join('; ')}`)
  );
}

const heard = (sequence: number, levels: Levels): Operation => ({
  op: 'services.renew',
  leader: 'n0',
  isFirst: false,
  nodes: levels.map((level, place) => ({
    ...{ name: `n${place}`, incarnation: 1, sequence },
    standing: {
      ...{ level, cpuMille: 0, memoryMille: 0, capacity: { cpuMille: 2000, memoryMib: 1000 } },
      ...{ shownEpoch: Number.MAX_SAFE_INTEGER, drivers: ['mock'], labels: [] },
      ...{ driverNotes: [], door: undefined, listensOn: [] },
    },
  })),
});

const deploymentOf = (replicas: number): Operation => ({
  ...{ op: 'services.deploy', name: 'shop', source: utf8BytesOf(''), by: 'somebody' },
  units: Array.from({ length: replicas }, (_, place) => ({
    ...{ name: `web${place}`, services: [`web${place}`], driver: 'mock', replicas: 1 },
    ...{ content: utf8BytesOf(''), publishes: [], needs: { cpuMille: 0, memoryMib: 0 } },
    ...{ constraints: [], restart: 'always', order: 'startFirst', mayOverlap: false },
    ...{ startMaxMs: usualPolicy.graceMs, drainMs: 0 },
  })),
});

/** Builds an agent's report: a clean exit for a stopping instance, otherwise healthy. */
const isNow = ({ id: instance, epoch, state }: Instance): Operation => ({
  ...{ op: 'services.report', instance, epoch, addresses: [], message: utf8BytesOf('') },
  ...{ is: state === 'stopping' ? 'ended' : 'healthy', isSuccess: true },
});

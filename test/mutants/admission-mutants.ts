import { inFile, type Mutant, withFocus } from './mutant.ts';

const pipeline = 'client/write/command-pipeline.ts';
const proposer = 'server/rpc/writes/propose-writes.ts';

const admissionMutant = (name: string, ...edit: Parameters<typeof inFile>): Mutant =>
  withFocus('limits')(`admission: ${name}`, inFile(...edit));

/** Faults in the turns of expensive writes. A refusal must mean that the write had no effect. */
export const admissionMutants: readonly Mutant[] = [
  admissionMutant(
    'a write that may have committed moves to the bulk session',
    pipeline,
    ' && !command.mayHaveEffect) {',
    ') {',
  ),
  admissionMutant(
    'a resent write may not wait',
    pipeline,
    'batch.some(({ mayHaveEffect }) => mayHaveEffect)',
    'false',
  ),
  admissionMutant(
    'a write is proposed after its refusal',
    proposer,
    'return refuse(createNoTurnRefusal(turnWaitMs === undefined',
    'refuse(createNoTurnRefusal(turnWaitMs === undefined',
  ),
  admissionMutant(
    'a message may hold any number of expensive writes',
    proposer,
    'excess.length > 0',
    'false',
  ),
  admissionMutant(
    'a turn ends before its entry is applied',
    'host/core/write-scheduler.ts',
    'if (index === undefined) this',
    'if (true) this',
  ),
  admissionMutant(
    'the turns of an earlier term never end',
    'host/core/write-scheduler.ts',
    'this.#finishThrough(Number.POSITIVE_INFINITY);',
    '',
  ),
];

import { inFile, type Mutant, machineMutant, mutant } from './mutant.ts';

const transactions = 'machines/runtime/apply/apply-transactions.ts';
const machine = 'machines/custom/machine.ts';
const diff = 'machines/custom/create-patch.ts';
const executor = 'host/custom/command-executor.ts';
const speculation = 'host/custom/speculative-state.ts';
const transactionRunner = 'host/custom/transaction-runner.ts';
const isolated = 'host/custom/isolation/isolated-code.ts';

/** Faults in running custom state machines on the leader and replicating their effects. */
export const effectMutants: readonly Mutant[] = [
  mutant(
    'effects: an effect applies to a state on which it was not computed',
    inFile(machine, ' || effect.fromStamp !== record.stamp', ''),
  ),
  mutant(
    'effects: an error is returned although it was computed on another state',
    inFile(
      machine,
      'effect.fromStamp !== record.stamp',
      "(effect.type === 'done' && effect.fromStamp !== record.stamp)",
    ),
  ),
  mutant(
    'effects: the effects of one branch apply in the other',
    inFile(machine, 'succeeded === draft.succeeded ?', 'succeeded !== undefined ?'),
  ),
  mutant(
    'effects: a stamp is a count of changes, which two states can share',
    inFile(
      speculation,
      'Math.max(lastStamp, record?.stamp ?? 0) + 1',
      'Math.max(0 * lastStamp, record?.stamp ?? 0) + 1',
    ),
  ),
  mutant(
    'effects: a stale transaction is cached as a result',
    inFile(transactions, '  if (isStale(result)) return { result, hadEffect: false };\n', ''),
  ),
  mutant(
    'effects: a stale transaction is recorded for retries',
    inFile(transactions, '  if (isStale(result)) return result;\n', ''),
  ),
  mutant(
    'effects: the client sees a stale transaction',
    inFile('host/core/pending-requests.ts', '      if (isStale(result)) continue;\n', ''),
  ),
  mutant(
    'effects: a new leader runs commands on an outdated state',
    inFile(executor, ' && isCurrentLeader(this.#context)', ''),
  ),
  mutant(
    'effects: a queued transaction loses its verified sender',
    inFile(
      executor,
      'payload: encodeAttributed(command) }',
      'payload: encodeAttributed({ ...command, owner: undefined }) }',
    ),
  ),
  mutant(
    'effects: wrong guesses do not limit the work in flight',
    inFile(speculation, 'Math.ceil(this.#inFlightCount / 2)', 'inFlightMax'),
  ),
  mutant(
    'effects: slow code runs without a pause',
    inFile('host/custom/code-runner.ts', 'owedMs > busyMaxMs / busyPerIdle', 'owedMs < 0'),
  ),
  mutant(
    'effects: slow calls follow each other without a turn of the event loop',
    inFile('host/custom/code-runner.ts', '    await timers.yieldToEventLoop();\n', ''),
  ),
  mutant(
    'effects: a command that has crashed the code process runs again',
    inFile(
      transactionRunner,
      'this.#stopped.set(item, { reason, position });',
      'void [item, reason];',
    ),
  ),
  mutant(
    'effects: a late outcome is given to another transaction',
    inFile(transactionRunner, 'plan?.item !== ran.item', 'plan === undefined'),
  ),
  mutant(
    'effects: a slow command keeps an index that another entry has taken',
    inFile(transactionRunner, 'plan.index !== ran.index', 'plan.index < 0'),
  ),
  mutant(
    'effects: a call fails because the code process had ended before it',
    inFile(
      isolated,
      'reply.position === undefined && !isRetry',
      'reply.position === undefined && isRetry',
    ),
  ),
  mutant(
    'effects: a query reads an uncommitted state of an earlier term',
    inFile(
      isolated,
      'this.#mirror.add(record, term);',
      'this.#mirror.add(record, Math.max(term, this.#options.getTerm()));',
    ),
  ),
  mutant(
    'effects: a snapshot loses the stamp',
    inFile('machines/custom/snapshot.ts', 'if (stamp > 0) yield', 'if (stamp < 0) yield'),
  ),
  mutant(
    'effects: a migration applies to a state on which it was not computed',
    inFile(machine, 'previous?.stamp === fromStamp && ', ''),
  ),
  mutant(
    'effects: a migration mixes the parts of two leaders',
    inFile(
      'host/custom/installer.ts',
      'state.staged[index] !== part',
      'state.staged[index] === undefined',
    ),
  ),
  mutant(
    'effects: all members try a migration at once',
    inFile('host/custom/custom-machines.ts', 'leader) === ownId', 'leader) !== undefined'),
  ),
  mutant(
    'effects: a client can submit effects',
    inFile(
      'server/rpc/writes/validate-commands.ts',
      'if (hasEffects(bytes))',
      'if (hasEffects(bytes) && commandIndex < 0)',
    ),
  ),
  machineMutant(
    'effects: a patch loses the order of properties',
    inFile(diff, 'isMoved: oldOrder !== undefined && !isInPlace', 'isMoved: false'),
  ),
  machineMutant(
    'effects: a patch misses that an array became shorter',
    inFile(diff, 'let isEqual = before.length === after.length;', 'let isEqual = true;'),
  ),
];

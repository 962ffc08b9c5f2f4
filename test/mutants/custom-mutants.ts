import { inFile, type Mutant, machineMutant, mutant } from './mutant.ts';

const machine = 'machines/custom/machine.ts';
const run = 'machines/custom/run.ts';
const stored = 'machines/custom/stored-value.ts';
const storing = 'machines/custom/store-value.ts';
const manager = 'host/custom/custom-machines.ts';
const rollout = 'host/custom/rollout.ts';

/** Faults in running, upgrading and comparing custom state machines. */
export const customMutants: readonly Mutant[] = [
  machineMutant(
    'custom: an entry is applied without the code that it needs',
    inFile('machines/runtime/replicated-state.ts', 'missing !== undefined', "missing === ''"),
  ),
  machineMutant(
    'custom: a migration applies to a state on which it was not tried',
    inFile(machine, ' && record.revision === fromRevision', ''),
  ),
  machineMutant(
    'custom: a migration applies twice',
    inFile(machine, 'record.version === definition.previous?.version && ', ''),
  ),
  machineMutant(
    'custom: a removed machine starts again with the same version',
    inFile(machine, ': version > (record?.version ?? 0)', ': version >= (record?.version ?? 0)'),
  ),
  machineMutant(
    'custom: a call runs on an older version than it requires',
    inFile('machines/custom/state.ts', ' && record.version >= (minVersion ?? 0)', ''),
  ),
  machineMutant(
    'custom: inherited properties count as commands',
    inFile(run, 'Object.hasOwn(functions, name)', 'name in functions'),
  ),
  machineMutant(
    'custom: the state may contain NaN',
    inFile(storing, 'Number.isFinite(value) ? value + 0 : undefined', 'value + 0'),
  ),
  machineMutant(
    'custom: the state may contain -0, which a snapshot loses',
    inFile(storing, '? value + 0 :', '? value :'),
  ),
  machineMutant(
    'custom: the depth limit uses a bound that differs after a snapshot',
    inFile(stored, 'if (depthMax === 0) return true;', 'if (depthMax >= 0) return true;'),
  ),
  machineMutant(
    'custom: replaced properties still count towards the size',
    inFile(stored, ' - weighProperty(properties.get(key))', ''),
  ),
  machineMutant(
    'custom: a snapshot loses the order of properties',
    inFile('machines/custom/snapshot.ts', 'order: property.order', 'order: 0'),
  ),
  machineMutant(
    'custom: the hash ignores the values of properties',
    inFile(
      'machines/custom/hash-value.ts',
      'mix(hashValue(key), hashValue(value))',
      'hashValue(key)',
    ),
  ),
  machineMutant(
    'custom: the state does not count towards the quota',
    inFile(machine, '=> bytes + sumBytes(staged', '=> 0 * bytes + sumBytes(staged'),
  ),
  machineMutant(
    'custom: a grant on machines reaches servers that cannot decode it',
    inFile('machines/auth/grant.ts', '? featureLevels.customMachines : 0', '? 0 : 0'),
  ),
  mutant(
    'custom: a version starts although a member lacks it',
    inFile(rollout, "    if (!has(member, version)) return 'does not have it';\n", ''),
  ),
  mutant(
    'custom: a version starts although a member is unknown',
    inFile(rollout, "return 'has not been heard from';", 'return undefined;'),
  ),
  mutant(
    'custom: a migration is logged although it failed on a follower',
    inFile(rollout, 'report.hasTrialFailed ?', 'report.hash < 0 ?'),
  ),
  mutant(
    'custom: a leader activates a version while it replays its log',
    inFile(
      manager,
      'this.#isProposed || !isCurrentLeader(this.#context)',
      "this.#context.host.view().role !== 'leader'",
    ),
  ),
  mutant(
    'custom: calls are admitted before their version is active',
    inFile('host/core/admission.ts', 'if (refusal) return refusal;', ''),
  ),
  mutant(
    'custom: differing hashes are not reported',
    inFile('host/custom/divergence.ts', 'theirs.hash !== hash || ', ''),
  ),
  mutant(
    'custom: a server joins although it lacks an active machine',
    inFile('consensus/membership/admission.ts', '  hasMachines(replica, fact) &&\n', ''),
  ),
];

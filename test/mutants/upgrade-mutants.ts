import { inFile, type Mutant, mutant } from './mutant.ts';

const upgrading = 'host/core/upgrading.ts';
const snapshotter = 'host/core/snapshotter.ts';
const storedData = 'host/journal/stored-data.ts';

/** Mutants of the rule that a server only replays, elects and raises below the served level. */
export const upgradeMutants: readonly Mutant[] = [
  mutant(
    'upgrade: writes are admitted below the served level',
    inFile('host/core/admission.ts', 'if (upgrade !== undefined)', 'if (false)'),
  ),
  mutant(
    'upgrade: the leader proposes any command below the served level',
    inFile('host/core/pending-requests.ts', '!isUpgrade && !this.#isServed()', 'false'),
  ),
  mutant(
    'upgrade: queries read old data',
    inFile('host/queries.ts', 'if (upgrade !== undefined)', 'if (false)'),
  ),
  mutant(
    'upgrade: a replaying server blames a member that is down',
    inFile(upgrading, 'if (!isCaughtUp(context)) return [];', ''),
  ),
  mutant(
    'upgrade: a new cluster blames a founder that is down',
    inFile(upgrading, 'isInitialState(state) || ', ''),
  ),
  mutant(
    "upgrade: the leader's duties start below the served level",
    inFile(upgrading, 'if (!isServed(applyLoop.state)) return;', ''),
  ),
  mutant(
    "upgrade: the leader's duties start again with every entry",
    inFile(upgrading, '    unsubscribe();\n', ''),
  ),
  mutant(
    'upgrade: no snapshot ends the replay of old entries',
    inFile(snapshotter, 'this.#isSnapshotForced = true;\n      return;', 'return;'),
  ),
  mutant(
    'upgrade: a log that has raised the level counts as old data',
    inFile(storedData, "command?.type === 'raiseLevel' && isServed(command)", 'false'),
  ),
  mutant(
    'upgrade: any raise of the level counts as an upgrade',
    inFile(storedData, ' && isServed(command)', ''),
  ),
];

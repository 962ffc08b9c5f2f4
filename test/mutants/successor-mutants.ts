import { inFile, type Mutant, withFocus } from './mutant.ts';

const mutant = withFocus('restore');
const lineage = 'common/cluster-lineage.ts';
const replacement = 'server/lifecycle/replacement.ts';
const identity = 'client/connection/cluster-identity.ts';

/** Mutants of the choice between a cluster and the one that has replaced it. */
export const successorMutants: readonly Mutant[] = [
  mutant(
    'successor: a clock that is behind reverses the order',
    inFile(lineage, 'Math.max(Math.floor(wallMs), createdAtMs + 1)', 'Math.floor(wallMs)'),
  ),
  mutant(
    'successor: a second recovery begins a lineage',
    inFile(lineage, '{origin}-r', '{previousId}-r'),
  ),
  mutant(
    'successor: a cluster of another lineage replaces this one',
    inFile(lineage, 'isSameLineage(id, otherId) &&', ''),
  ),
  mutant(
    'successor: a caller stops a server',
    inFile(replacement, 'if (!isAnswer) return false;', ''),
  ),
  mutant(
    'successor: a plaintext answer stops a secured server',
    inFile(replacement, '(await askOverTls()) === clusterId', 'true'),
  ),
  mutant(
    'successor: a copy at the address of a new member stops a server',
    inFile(replacement, 'findMember(config, server)?.directoryId === undefined', 'false'),
  ),
  mutant(
    'successor: a copy at a former address stops a server',
    inFile(replacement, ' && toGrpcAddress(peer) === address', ''),
  ),
  mutant(
    'successor: a client follows the old majority',
    inFile(identity, 'else newestId = clusterId;', ''),
  ),
  mutant(
    'successor: a client follows a copy at the address of a new member',
    inFile(identity, 'this.#isJoining(server, electedId)', 'false'),
  ),
  mutant(
    'successor: a running client stays with the first of two successors',
    inFile(
      'client/connection/server-directory.ts',
      ' || hasPredecessor(this.cluster.clusterId)',
      '',
    ),
  ),
  mutant(
    'successor: a new client writes as soon as a majority has answered',
    inFile(
      'client/connection/server-directory.ts',
      'timer ??= system.setTimeout(resolve, waitMs)',
      'resolve()',
    ),
  ),
];

import { inFile, type Mutant, withFocus } from './mutant.ts';

const serviceMutant = withFocus('services');
const fleetMutant = withFocus('fleet');
const fencing = 'machines/services/fencing.ts';
const agent = 'orchestrator/agent/agent.ts';

/** Mutants of the rules for instances that outlive their node's lease. */
export const fencingMutants: readonly Mutant[] = [
  serviceMutant(
    'a single instance without a volume is exempt from fencing',
    inFile(fencing, 'if (unit.replicas < 2) return false;', ''),
  ),
  serviceMutant(
    'the replicas of a file with ServiceType are exempt from fencing',
    inFile(fencing, " && !source.includes('ServiceType')", ''),
  ),
  serviceMutant(
    'a database is exempt from fencing while the cluster still gives it up with its node',
    inFile(fencing, 'if (fleet.level < featureLevels.unfencedServices)', 'if (fleet.level < 0)'),
  ),
  serviceMutant(
    'a database is exempt from fencing during a move',
    inFile(fencing, '!isMoving && volumes.some(', 'volumes.some('),
  ),
  serviceMutant(
    'a stopping database on a lost node is taken for stopped',
    inFile(
      fencing,
      "(exemption === 'volume') return true",
      "(exemption === 'volume') return instance.state !== 'stopping'",
    ),
  ),
  serviceMutant(
    'a replica waits for its lost node although another can run it',
    inFile(fencing, 'other => other !== node', 'other => other === node'),
  ),
  fleetMutant(
    'an instance starts while a surplus one may use its volume',
    inFile(agent, 'if (this.hasSurplus(deployment)) return;', ''),
  ),
  fleetMutant(
    'an instance keeps an exemption from fencing that it has lost',
    inFile(agent, 'task.mayOverlap = mayOverlap;', 'task.mayOverlap ||= mayOverlap;'),
  ),
  fleetMutant(
    'an agent resumes under the epoch of a leave that may be in flight',
    inFile(agent, '    this.#registeredEpoch = Number.POSITIVE_INFINITY;\n', ''),
  ),
  serviceMutant(
    'an agent that stands by delays the replacement of a fenced instance',
    inFile(fencing, ' || fleet.instances().some(needsServer)', ''),
  ),
  serviceMutant(
    'a node whose agent stands by gets new instances',
    inFile(fencing, '{ ...node.standing, drivers: [] }', '{ ...node.standing }'),
  ),
  fleetMutant(
    'an agent reports its node as empty while exempt instances run',
    inFile(agent, 'this.isBusy || !this.#isRegistered', '!this.#isRegistered'),
  ),
  fleetMutant(
    'an agent forgets the exemptions of a driver that has not responded',
    inFile(agent, 'this.hasAdoptedAll ? [] : savedKeys', 'savedKeys.length > 0 ? [] : savedKeys'),
  ),
];

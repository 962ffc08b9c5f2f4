/**
 * `gossip-raft/testing`: a throwaway cluster for your tests, and a deterministic fault simulator
 * for your state machines.
 */

export type { TestClusterOptions } from './cluster-options.ts';
export type { SimulatedCommand } from './machine-checker.ts';
export type { SeededRandom } from './seeded-random.ts';
export { SimulationError, type SimulationReport, simulateMachine } from './simulate-machine.ts';
export type { InputGenerators, SimulateOptions } from './simulation-options.ts';
export { startCluster, type TestCluster } from './test-cluster.ts';

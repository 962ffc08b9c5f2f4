/**
 * `gossip-raft/testing`: a throwaway cluster for your tests, and a deterministic fault simulator
 * for your state machines.
 */

export type { TestClusterOptions } from './cluster-options.ts';
export { startCluster, type TestCluster } from './test-cluster.ts';

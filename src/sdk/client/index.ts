export { RequestProblem } from '../../api/core/problem.ts';
export { ClientClosedError } from '../session/client-closed-error.ts';
export type { StreamOptions, Subscription } from '../session/subscription.ts';
export type { AcquireOptions } from './acquire-lock.ts';
export type { CallOptions, WriteOptions } from './call-options.ts';
export type { Client } from './client.ts';
export type { ClusterInfo, ClusterStatus, MemberStatus } from './cluster-status.ts';
export type { KeyTest, TxnComparison } from './comparisons.ts';
export type { ConsumeOptions, ConsumerHandler } from './consumer-options.ts';
export { type ClientOptions, createClient } from './create-client.ts';
export type { Election, Leadership } from './election.ts';
export { LeaseLostError, ValueFormatError } from './errors.ts';
export type { Journal, TailOptions } from './journal.ts';
export type { LogEntry, LogPage, LogReadOptions } from './journal-entries.ts';
export type { KeyReadOptions } from './key-pages.ts';
export type { KeyRange } from './key-range.ts';
export type { KeyPage, KeyValueStore, ListOptions, PutOptions, ScanOptions } from './key-value.ts';
export type { KeyChange, KeyWatchOptions } from './key-watch.ts';
export type { Lease, LeaseOptions, LeaseStatus, Leases } from './leases.ts';
export type { LockHolder } from './lock-holders.ts';
export type { AcquiredLock, HeldLock, LockOptions, Locks } from './locks.ts';
export type { MachineClient, MachineQueryOptions } from './machine.ts';
export type { AppendResult, MachineOperation, PutResult, TxnOperation } from './operations.ts';
export type {
  Deployment,
  DeployOptions,
  DeployResult,
  RemoveOptions,
  RestartOptions,
  ServiceInstance,
  Services,
} from './services.ts';
export type { FencedWriteOptions, TxnRequest, TxnResult } from './transaction.ts';
export type { KeyItem, Value } from './values.ts';

export { RequestProblem } from '../../api/core/problem.ts';
export { ClientClosedError } from '../session/client-closed-error.ts';
export type { StreamOptions, Subscription } from '../session/subscription.ts';
export type { CallOptions, WriteOptions } from './arguments/call-options.ts';
export type { Client } from './client.ts';
export type { ClusterInfo, ClusterStatus, MemberStatus } from './cluster-status.ts';
export type { ConsumeOptions, ConsumerHandler } from './consumers/consumer-options.ts';
export { type ClientOptions, createClient } from './create-client.ts';
export { LeaseLostError, ValueFormatError } from './errors.ts';
export type { Journal, TailOptions } from './journal/journal.ts';
export type { LogEntry, LogPage, LogReadOptions } from './journal/journal-entries.ts';
export type { KeyReadOptions } from './keys/key-pages.ts';
export type { KeyRange } from './keys/key-range.ts';
export type {
  KeyPage,
  KeyValueStore,
  ListOptions,
  PutOptions,
  ScanOptions,
} from './keys/key-value.ts';
export type { KeyChange, KeyWatchOptions } from './keys/key-watch.ts';
export type { KeyItem, Value } from './keys/values.ts';
export type { AcquireOptions } from './leases/acquire-lock.ts';
export type { Election, Leadership } from './leases/election.ts';
export type { Lease, LeaseOptions, LeaseStatus, Leases } from './leases/leases.ts';
export type { LockHolder } from './leases/lock-holders.ts';
export type { AcquiredLock, HeldLock, LockOptions, Locks } from './leases/locks.ts';
export type { MachineClient, MachineQueryOptions } from './machine.ts';
export type {
  Deployment,
  DeployOptions,
  DeployResult,
  RemoveOptions,
  RestartOptions,
  ServiceInstance,
  Services,
} from './services.ts';
export type { KeyTest, TxnComparison } from './transactions/comparisons.ts';
export type { Fence, JobFence } from './transactions/fence.ts';
export type {
  AppendResult,
  MachineOperation,
  PutResult,
  TxnOperation,
} from './transactions/operations.ts';
export type { FencedWriteOptions, TxnRequest, TxnResult } from './transactions/transaction.ts';

import { accessMutants } from './access-mutants.ts';
import { admissionMutants } from './admission-mutants.ts';
import { agentAccessMutants } from './agent-access-mutants.ts';
import { appendMutants } from './append-mutants.ts';
import { applyMutants } from './apply-mutants.ts';
import { archiveMutants } from './archive-mutants.ts';
import { authMutants } from './auth-mutants.ts';
import { backupMutants } from './backup-mutants.ts';
import { bufferMutants } from './buffer-mutants.ts';
import { bullmqMutants } from './bullmq-mutants.ts';
import { clockMutants } from './clock-mutants.ts';
import { consumerMutants } from './consumer-mutants.ts';
import { coreMutants } from './core-mutants.ts';
import { credentialMutants } from './credential-mutants.ts';
import { customMutants } from './custom-mutants.ts';
import { deletionMutants } from './deletion-mutants.ts';
import { dispatcherMutants } from './dispatcher-mutants.ts';
import { effectMutants } from './effect-mutants.ts';
import { endedAccessMutants } from './ended-access-mutants.ts';
import { eraseMutants } from './erase-mutants.ts';
import { etcdAuthMutants } from './etcd-auth-mutants.ts';
import { etcdMutants } from './etcd-mutants.ts';
import { exactRestoreMutants } from './exact-restore-mutants.ts';
import { gatewayMutants } from './gateway-mutants.ts';
import { guardMutants } from './guard-mutants.ts';
import { handOverMutants } from './hand-over-mutants.ts';
import { hashMutants } from './hash-mutants.ts';
import { historyMutants } from './history-mutants.ts';
import { holeMutants } from './hole-mutants.ts';
import { hostMutants } from './host-mutants.ts';
import { identityMutants } from './identity-mutants.ts';
import { jobMutants } from './job-mutants.ts';
import { keptDataMutants } from './kept-data-mutants.ts';
import { keyMutants } from './key-mutants.ts';
import { leaderMutants } from './leader-mutants.ts';
import { leaseMutants } from './lease-mutants.ts';
import { legacyMutants } from './legacy-mutants.ts';
import { limitMutants } from './limit-mutants.ts';
import { livenessMutants } from './liveness-mutants.ts';
import { lossMutants } from './loss-mutants.ts';
import { lostRangeMutants } from './lost-range-mutants.ts';
import { memberMutants } from './member-mutants.ts';
import { midEntryMutants } from './mid-entry-mutants.ts';
import { missingEntryMutants } from './missing-entry-mutants.ts';
import type { Mutant } from './mutant.ts';
import { nearReadMutants } from './near-read-mutants.ts';
import { optimizationMutants } from './optimization-mutants.ts';
import { pageCacheMutants } from './page-cache-mutants.ts';
import { promiseMutants } from './promise-mutants.ts';
import { quotaMutants } from './quota-mutants.ts';
import { recoveryMutants } from './recovery-mutants.ts';
import { regionMutants } from './region-mutants.ts';
import { regressionMutants } from './regression-mutants.ts';
import { relayMutants } from './relay-mutants.ts';
import { repairMutants } from './repair-mutants.ts';
import { restoreMutants } from './restore-mutants.ts';
import { retentionMutants } from './retention-mutants.ts';
import { retryMutants } from './retry-mutants.ts';
import { runtimeMutants } from './runtime-mutants.ts';
import { seamMutants } from './seam-mutants.ts';
import { serviceMutants } from './service-mutants.ts';
import { slownessMutants } from './slowness-mutants.ts';
import { statefulSetMutants } from './stateful-set-mutants.ts';
import { stepMutants } from './step-mutants.ts';
import { storageMutants } from './storage-mutants.ts';
import { streamMutants } from './stream-mutants.ts';
import { successorMutants } from './successor-mutants.ts';
import { textFileMutants } from './text-file-mutants.ts';
import { transportMutants } from './transport-mutants.ts';
import { treeMutants } from './tree-mutants.ts';
import { updateMutants } from './update-mutants.ts';
import { upgradeMutants } from './upgrade-mutants.ts';
import { validationMutants } from './validation-mutants.ts';
import { volumeMutants } from './volume-mutants.ts';

/** All mutants, modelled on bugs from this and other Raft implementations. Each must be killed. */
export const mutants: readonly Mutant[] = [
  ...coreMutants,
  ...accessMutants,
  ...clockMutants,
  ...promiseMutants,
  ...credentialMutants,
  ...backupMutants,
  ...missingEntryMutants,
  ...exactRestoreMutants,
  ...restoreMutants,
  ...endedAccessMutants,
  ...successorMutants,
  ...runtimeMutants,
  ...retryMutants,
  ...eraseMutants,
  ...gatewayMutants,
  ...validationMutants,
  ...textFileMutants,
  ...hostMutants,
  ...midEntryMutants,
  ...identityMutants,
  ...jobMutants,
  ...dispatcherMutants,
  ...stepMutants,
  ...bullmqMutants,
  ...keyMutants,
  ...etcdMutants,
  ...etcdAuthMutants,
  ...leaderMutants,
  ...leaseMutants,
  ...legacyMutants,
  ...upgradeMutants,
  ...memberMutants,
  ...hashMutants,
  ...historyMutants,
  ...quotaMutants,
  ...limitMutants,
  ...lossMutants,
  ...lostRangeMutants,
  ...bufferMutants,
  ...seamMutants,
  ...admissionMutants,
  ...customMutants,
  ...effectMutants,
  ...authMutants,
  ...agentAccessMutants,
  ...recoveryMutants,
  ...regressionMutants,
  ...repairMutants,
  ...applyMutants,
  ...appendMutants,
  ...serviceMutants,
  ...updateMutants,
  ...volumeMutants,
  ...keptDataMutants,
  ...livenessMutants,
  ...treeMutants,
  ...regionMutants,
  ...statefulSetMutants,
  ...slownessMutants,
  ...handOverMutants,
  ...retentionMutants,
  ...deletionMutants,
  ...guardMutants,
  ...holeMutants,
  ...archiveMutants,
  ...relayMutants,
  ...nearReadMutants,
  ...optimizationMutants,
  ...storageMutants,
  ...streamMutants,
  ...consumerMutants,
  ...pageCacheMutants,
  ...transportMutants,
];

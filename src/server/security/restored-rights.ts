import type { PeerAddress } from '../../common/addresses.ts';
import { startPolling } from '../../common/platform/polling.ts';
import type { LogIndex } from '../../common/types.ts';
import { findMember } from '../../consensus/state/quorum.ts';
import { awaitsRevocations } from '../../host/auth/pending-revocations.ts';
import type { HostContext } from '../../host/core/host-context.ts';
import { proposeTick } from '../../host/core/propose-tick.ts';
import type { EventLog } from '../../logging/event-log.ts';
import { type AuthState, getAuthState } from '../../machines/auth/state.ts';
import { isJustRestored } from '../../machines/runtime/apply/restore-jump.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import {
  type AccessChange,
  type AccessRecord,
  listRevokedRights,
} from '../../security/access-record.ts';
import { AccessRecorder } from './access-recorder.ts';
import { planRevocations } from './plan-revocations.ts';
import { listRights } from './rights.ts';

type Sources = {
  readonly record: AccessRecord;
  listPeers(): readonly PeerAddress[];
  /** Rejects if the peer does not send its record. */
  fetchChanges(peer: PeerAddress): Promise<readonly AccessChange[]>;
  /** Returns the revocations of certificates that the state lacks. */
  listLostCertificates(): readonly Operation[];
};
type Context = Pick<HostContext, 'host' | 'applyLoop' | 'requests'>;

const pollIntervalMs = 250;

/**
 * Makes revocations outlast a restore. Every server records them. The leader of a restored cluster
 * collects the voters' records and repeats what its state lacks, before any server serves.
 */
export class RestoredRights {
  readonly #context: Context;
  readonly #sources: Sources;
  readonly #eventLog: Pick<EventLog, 'log'>;
  readonly #recorder: AccessRecorder;
  readonly #stopPolling: () => void;
  #peerChanges: Promise<AccessChange[]> | undefined;
  #isRepeating = false;
  #lastProblem: string | undefined;

  /** Create it before the server applies an entry. */
  constructor(context: Context, sources: Sources, eventLog: Pick<EventLog, 'log'>) {
    this.#context = context;
    this.#sources = sources;
    this.#eventLog = eventLog;
    this.#recorder = new AccessRecorder(sources.record, this.#auth);
    this.#stopPolling = startPolling(pollIntervalMs, () => {
      this.#record();
      void this.repeat();
    });
  }

  /** Returns the recorded changes of the rights that this server's state has. */
  listRelevantChanges(): AccessChange[] {
    const rights = listRights(this.#auth, 0);
    return this.#sources.record.read().filter(({ right }) => rights.has(right));
  }

  /** Repeats the revocations if that is due. A failure is logged, and the next call tries again. */
  async repeat(): Promise<void> {
    if (this.#isRepeating) return;
    this.#isRepeating = true;
    try {
      while (this.#isDue && (await this.#repeatSome()));
    } catch (error) {
      this.#report('cannot repeat the revocations after the restore, so no server serves', error);
    }
    this.#isRepeating = false;
  }

  close(): void {
    this.#stopPolling();
    this.#record();
  }

  get #auth(): AuthState {
    return getAuthState(this.#context.applyLoop.state.states);
  }

  get #isDue(): boolean {
    const { host, applyLoop } = this.#context;
    if (!awaitsRevocations(this.#context) || isJustRestored(applyLoop.state)) return false;
    // A leader that replays its log passes through the state of an earlier restore.
    const view = host.view();
    const appliedTerm = view.positionAt(applyLoop.state.appliedIndex as LogIndex).term;
    return view.role === 'leader' && !host.isStopped && appliedTerm === view.term;
  }

  #record(): void {
    const { host } = this.#context;
    const { clusterId } = host.view().cluster;
    try {
      if (clusterId !== undefined) this.#recorder.update(this.#auth, clusterId, host.wallNow());
    } catch (error) {
      this.#report('cannot record revocations, which a restore would therefore undo', error);
    }
  }

  /** Proposes one entry. Resolves with whether it had an effect. */
  async #repeatSome(): Promise<boolean> {
    this.#peerChanges ??= this.#fetchPeerChanges();
    const changes = [...(await this.#peerChanges), ...this.#sources.record.read()];
    if (!this.#isDue) return false;
    const auth = this.#auth;
    const revoked = listRevokedRights(changes, this.#context.host.view().cluster.clusterId ?? '');
    // Include expired tokens, because this clock may be ahead.
    const rights = [...listRights(auth, 0)].filter(([right]) => revoked.has(right));
    const operations = rights.map(([, operation]) => operation);
    operations.push(...this.#sources.listLostCertificates());
    for (const needsStandIn of [false, true]) {
      if (!(await proposeTick(this.#context, planRevocations(auth, operations, needsStandIn))))
        return false;
      if (this.#auth.revision === auth.revision) continue;
      const count = operations.length;
      if (count > 0)
        this.#eventLog.log('info', `repeating revocations after the restore: ${count}`);
      return true;
    }
    // The stand-in can be removed only once its token has expired.
    if (operations.length === 0) return false;
    throw new Error('the last admin is revoked, and the table of users or tokens is full');
  }

  async #fetchPeerChanges(): Promise<AccessChange[]> {
    const { config } = this.#context.host.view();
    const voters = this.#sources.listPeers().filter(({ id }) => findMember(config, id)?.isVoter);
    const records = voters.map(peer =>
      this.#sources.fetchChanges(peer).catch(({ message }: Error) => {
        const text = `${peer.id} did not send its record of revocations (${message})`;
        this.#eventLog.log('warn', `${text}; repeat those that only it has recorded`);
        return [];
      }),
    );
    return (await Promise.all(records)).flat();
  }

  #report(consequence: string, error: unknown): void {
    const problem = `${consequence}: ${(error as Error).message}`;
    if (problem !== this.#lastProblem) this.#eventLog.log('error', problem);
    this.#lastProblem = problem;
  }
}

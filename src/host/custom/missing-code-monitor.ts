import type { NodeId } from '../../common/types.ts';
import { findDefinition } from '../../machines/contract/definition.ts';
import { toLabel } from '../../machines/custom/define.ts';
import { describeMissingCode } from '../../machines/custom/missing-code.ts';
import { customState, type MachineVersion } from '../../machines/custom/state.ts';
import type { CallRefusal } from '../core/admission.ts';
import type { HostContext } from '../core/host-context.ts';
import { isCurrentLeader } from '../core/leadership.ts';
import { listPeers } from './member-reports.ts';

/** A transfer delays all writes, so one that fails is not repeated soon. */
const transferIntervalMs = 10_000;
/** How long calls are delayed, and not rejected, while the leadership is being transferred. */
const transferWaitMaxMs = 3000;

/**
 * A server without the code of an active machine still replicates it and serves everything else. It
 * sends queries elsewhere, and hands its leadership to a voter that has the code.
 */
export class MissingCodeMonitor {
  readonly #context: HostContext;
  #transfer: { readonly term: number; readonly atMs: number } | undefined;

  constructor(context: HostContext) {
    this.#context = context;
  }

  listProblems(): string[] {
    return this.#listMissing().map(
      missing => `cannot run a state machine: ${this.#describe(missing)}`,
    );
  }

  /** Returns why this server cannot run a call of the active version. */
  refuse(missing: MachineVersion): CallRefusal {
    this.transferIfNeeded();
    const { host } = this.#context;
    const { role, term, identity } = host.view();
    const isTransferring =
      this.#transfer?.term === term && host.now() - this.#transfer.atMs < transferWaitMaxMs;
    const isTransient = role !== 'leader' || isTransferring;
    return { detail: `${identity.id}: ${this.#describe(missing)}`, isTransient };
  }

  transferIfNeeded(): void {
    if (!isCurrentLeader(this.#context) || this.#listMissing().length === 0) return;
    const { host, requests } = this.#context;
    const view = host.view();
    const last = this.#transfer;
    if (last?.term === view.term && host.now() - last.atMs < transferIntervalMs) return;
    const required = this.#versions.map(toLabel);
    const { links } = view.describeLinks(host.now());
    const successor = listPeers(view).find(
      ({ id, labels = [] }) =>
        required.every(label => labels.includes(label)) &&
        view.config?.members.some(member => member.id === id && member.isVoter) &&
        links.some(({ peer, isUp }) => peer === id && isUp),
    );
    if (successor === undefined) return;
    this.#transfer = { term: view.term, atMs: host.now() };
    requests.transferLeadership(successor.id as NodeId, () => undefined, 'missingCode');
  }

  get #versions(): readonly MachineVersion[] {
    return customState(this.#context.applyLoop.state.states).versions;
  }

  #listMissing(): MachineVersion[] {
    const { definitions } = this.#context.applyLoop.state;
    return this.#versions.filter(
      ({ name, version }) => !findDefinition(definitions, name, version),
    );
  }

  #describe(missing: MachineVersion): string {
    return describeMissingCode(this.#context.applyLoop.state.definitions, missing);
  }
}

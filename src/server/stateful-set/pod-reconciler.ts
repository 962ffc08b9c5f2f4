import { lookup } from 'node:dns/promises';
import { setTimeout as wait } from 'node:timers/promises';
import type { ConditionReport } from '../../common/conditions/condition.ts';
import type { EventLevel } from '../../common/events/messages.ts';
import { type MemberChange, membersMax } from '../../common/types.ts';
import { listPods, type PodNaming } from '../../config/stateful-set-settings.ts';
import type { ServerContext } from '../core/server-context.ts';
import { MemberDrainer } from '../services/drain.ts';
import { type KubernetesApi, KubernetesError } from './kubernetes-api.ts';
import { listWaitConditions } from './pod-conditions.ts';
import {
  countPodsForNewcomer,
  findPodConflict,
  isAwaitingBootstrap,
  mustAwaitRemoval,
  type Pods,
  planPodChanges,
} from './pod-plan.ts';

const pollIntervalMs = 1000;
/** A server that has a leader needs the size only for its reports, so it asks less often. */
const followerPollPeriod = 5;
/** Kubernetes must be unreadable for this many polls in a row before that is reported. */
const toleratedFailureCount = 3;
/** A new pod has this many polls to find its peers before it says that there are too few. */
const startupPollCount = 10;

export type PodListener = {
  say(level: EventLevel, text: string): void;
  /** Called if the server must restart, because it lists other pods than a new one would. */
  onOutdatedList(): void;
};

/** Makes the membership follow the size of a StatefulSet. Nothing changes while that is unreadable. */
export class PodReconciler {
  readonly #context: ServerContext;
  readonly #naming: PodNaming;
  readonly #api: KubernetesApi;
  readonly #listener: PodListener;
  readonly #drainer: MemberDrainer;
  /** The last size that was read. */
  #pods: Pods | undefined;
  #failure: { readonly message: string; readonly count: number } | undefined;
  #pollCount = 0;
  #isRequestPending = false;
  #mayMove = false;
  #isStopped = false;

  constructor(
    context: ServerContext,
    naming: PodNaming,
    api: KubernetesApi,
    listener: PodListener,
  ) {
    this.#context = context;
    this.#naming = naming;
    this.#api = api;
    this.#listener = listener;
    this.#drainer = new MemberDrainer(context);
    context.conditions.addSource(() => this.#listConditions());
    context.findMemberConflict = changes =>
      this.#pods && !this.#failure ? findPodConflict(this.#pods, changes) : undefined;
    this.#run().catch((error: Error) => listener.say('error', `${error.stack}`));
  }

  /**
   * Resolves when a terminating pod may stop. One that scaling has made surplus serves until it is
   * removed, and then stops by itself: from three servers to one, the removals need a second vote.
   */
  async awaitPermissionToStop(): Promise<void> {
    const mustWait = (): boolean =>
      this.#pods !== undefined && mustAwaitRemoval(this.#pods, this.#context.host.view());
    await this.#readSize();
    if (mustWait()) this.#listener.say('info', 'this pod is surplus, and stops once it is removed');
    while (mustWait()) await wait(pollIntervalMs);
    this.#isStopped = true;
  }

  async #run(): Promise<void> {
    for (; !this.#isStopped; this.#pollCount += 1) {
      const { role, leader } = this.#context.host.view();
      if (role === 'leader' || leader === undefined || this.#pollCount % followerPollPeriod === 0)
        await this.#reconcile();
      await wait(pollIntervalMs, undefined, { ref: false });
    }
  }

  async #reconcile(): Promise<void> {
    const { host } = this.#context;
    const pods = await this.#readSize();
    if (host.view().role !== 'leader') this.#context.openChanges = [];
    if (pods === undefined) return;
    if (isAwaitingBootstrap(host.view())) await this.#checkList(pods);
    else if (host.view().role === 'leader') await this.#propose(pods);
  }

  async #readSize(): Promise<Pods | undefined> {
    const replicas = await this.#tryReading(() => this.#api.fetchReplicas());
    if (replicas === undefined) return undefined;
    // One pod too many is enough for the leader to refuse the size.
    this.#pods = { ...this.#naming, replicas: Math.min(replicas, membersMax + 1) };
    return this.#pods;
  }

  async #tryReading<Value>(read: () => Promise<Value>): Promise<Value | undefined> {
    try {
      const value = await read();
      this.#failure = undefined;
      return value;
    } catch (error) {
      if (!(error instanceof KubernetesError)) throw error;
      this.#failure = { message: error.message, count: (this.#failure?.count ?? 0) + 1 };
      return undefined;
    }
  }

  async #checkList(pods: Pods): Promise<void> {
    const podsWithVolumes = await this.#tryReading(() => this.#api.fetchPodsWithVolumes());
    const view = this.#context.host.view();
    if (podsWithVolumes === undefined || !isAwaitingBootstrap(view) || this.#isStopped) return;
    const count = countPodsForNewcomer(pods, view.identity.id, podsWithVolumes);
    if (count === view.identity.listedServers.length) return;
    this.#isStopped = true;
    this.#listener.say('info', `a new cluster would now have ${count} servers; restarting`);
    this.#listener.onOutdatedList();
  }

  async #propose(pods: Pods): Promise<void> {
    const { host, requests } = this.#context;
    const plan = (mayMove: boolean) => planPodChanges(pods, host.view(), host.now(), mayMove);
    if (plan(true).length > 0) this.#mayMove ||= await this.#doAddressesResolve();
    const changes = plan(this.#mayMove);
    const objection = await this.#context.removalGuard.check(changes);
    if (this.#isRequestPending || this.#isStopped) return;
    const selectIds = (wanted: MemberChange['type']) =>
      changes.filter(({ type }) => type === wanted).map(({ id }) => id);
    const problem = objection?.problem ?? this.#drainer.drain(selectIds('remove'));
    if (changes.length === 0 || problem !== undefined) {
      this.#showProblem(pods, problem);
      return;
    }
    this.#drainer.undrain(selectIds('put'));
    this.#isRequestPending = true;
    requests.changeMembers(changes, result => {
      this.#isRequestPending = false;
      this.#showProblem(pods, 'problem' in result ? result.problem : undefined);
    });
  }

  /** Moving every member to a name in the wrong domain would leave no leader to correct that. */
  async #doAddressesResolve(): Promise<boolean> {
    const [firstPod] = Object.values(listPods(this.#naming, 1));
    return await lookup(firstPod?.host ?? '').then(
      () => true,
      () => false,
    );
  }

  #showProblem({ replicas }: Pods, problem: string | undefined): void {
    const message = problem && `the members cannot follow "replicas: ${replicas}" yet: ${problem}`;
    if (message !== undefined && message !== this.#context.openChanges[0])
      this.#listener.say('warn', message);
    this.#context.openChanges = message === undefined ? [] : [message];
  }

  #listConditions(): ConditionReport[] {
    const { message, count = 0 } = this.#failure ?? {};
    if (count >= toleratedFailureCount)
      return [{ code: 'kubernetesUnreadable', cause: `${this.#context.nodeId} ${message}` }];
    return this.#pods === undefined || this.#pollCount < startupPollCount
      ? []
      : listWaitConditions(this.#pods, this.#context.host.view());
  }
}

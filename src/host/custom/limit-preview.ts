import type { ConditionReport } from '../../common/conditions/condition.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import type { MachineDefinition } from '../../machines/contract/definition.ts';
import { createPatch } from '../../machines/custom/create-patch.ts';
import { customLimits } from '../../machines/custom/limits.ts';
import type { CommandObserver, ObservedDefinition } from '../../machines/custom/run.ts';
import type { HostContext } from '../core/host-context.ts';
import type { CodeLimits } from './code-runner.ts';
import { ListingAllowance } from './listing-allowance.ts';

type Context = Pick<HostContext, 'clock' | 'applyLoop' | 'host'>;

/** What the commands of one transaction have used. */
type Usage = { durationMs: number; patchBytes: number; readonly allowance: ListingAllowance };

const reportsMax = 16;

/**
 * Below `featureLevels.customEffects`, commands have no limits. This class reports those that would
 * fail at that level, while the operator can still roll back.
 */
export class LimitPreview {
  readonly #context: Context;
  readonly #limits: CodeLimits;
  readonly #usages = new WeakMap<object, Usage>();
  readonly #reports = new Map<string, ConditionReport>();

  constructor(context: Context, limits: CodeLimits) {
    this.#context = context;
    this.#limits = limits;
  }

  /** Returns a definition whose commands are measured when apply runs them. */
  observe(definition: MachineDefinition): ObservedDefinition {
    return {
      ...definition,
      previous: definition.previous && this.observe(definition.previous),
      observeCommand: (call, run) => this.#measure(definition.name, call, run),
    };
  }

  listConditions(): ConditionReport[] {
    const { level } = this.#context.applyLoop.state;
    return level < featureLevels.customEffects ? [...this.#reports.values()] : [];
  }

  #measure(
    machine: string,
    ...[{ name, before, transaction }, run]: Parameters<CommandObserver>
  ): ReturnType<CommandObserver> {
    const { clock } = this.#context;
    const { callMs, channel } = this.#limits;
    const usage = this.#usages.get(transaction) ?? {
      durationMs: 0,
      patchBytes: 0,
      allowance: new ListingAllowance(),
    };
    this.#usages.set(transaction, usage);
    const startMs = clock.monotonicNow();
    const outcome = usage.allowance.measure(run);
    const patch = createPatch(before, outcome.state, customLimits.changeBytes - usage.patchBytes);
    usage.durationMs += clock.monotonicNow() - startMs;
    usage.patchBytes += Buffer.byteLength(patch ?? '');
    const call = `the command "${name}" of the state machine "${machine}"`;
    if (patch === null) {
      const excess = `changed more than the limit of ${customLimits.changeBytes} bytes`;
      this.#report(call, 'changeTooLarge', excess, 'Split its work into several commands');
    }
    const limitMs = callMs + (channel === undefined ? 0 : usage.allowance.extraMs);
    if (usage.durationMs > limitMs) {
      const excess = `took ${Math.ceil(usage.durationMs)} ms with a limit of ${limitMs} ms`;
      this.#report(call, 'timeLimit', excess, 'Make it faster or raise limits.machineTimeoutMs');
    }
    return outcome;
  }

  #report(call: string, reason: string, excess: string, advice: string): void {
    const key = `${call} ${reason}`;
    if (this.#reports.size === reportsMax && !this.#reports.has(key)) return;
    const { id } = this.#context.host.view().identity;
    const level = `feature level ${featureLevels.customEffects}`;
    this.#reports.set(key, {
      code: 'featureLevelHeld',
      cause: `${call} will fail with ${reason} from ${level}: on ${id}, its transaction ${excess}`,
      remedy: `${advice} before the cluster reaches ${level}, which cannot be undone.`,
    });
  }
}

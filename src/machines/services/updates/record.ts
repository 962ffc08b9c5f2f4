import type { ValueOf } from '../../../common/codec/codec.ts';
import {
  byteString,
  count,
  enumeration,
  fields,
  flag,
  list,
  optional,
} from '../../../common/codec/codecs.ts';
import { messageMaxBytes } from '../instance.ts';
import { nodeNameCodec, replicasMax, serviceNameCodec, unitsPerDeploymentMax } from '../unit.ts';
import { updatePolicyCodec } from './policy.ts';

/** The progress of one replica. */
const stepCodec = fields({
  /**
   * - `waiting`: no new instance has reported its health.
   * - `unready`: the new instance is not healthy yet, and fails at `untilMs`.
   * - `monitored`: it is healthy, and passes at `untilMs`.
   * - `passed`, `failed`: final. The next replacement waits until `untilMs`.
   */
  phase: enumeration('waiting', 'unready', 'monitored', 'passed', 'failed'),
  /** A time on the replicated clock. */
  untilMs: count(),
  /** Whether the new version has taken the replica over, and so may have changed its data. */
  isReplaced: flag,
});
export type Step = ValueOf<typeof stepCodec>;

export const waitingStep: Step = { phase: 'waiting', untilMs: 0, isReplaced: false };

export const failureCodec = fields({
  unit: serviceNameCodec,
  instance: serviceNameCodec,
  node: optional(nodeNameCodec),
  /** The cause in the first line, followed by the instance's last output. */
  message: byteString({ max: messageMaxBytes }),
});

export const updateKindCodec = enumeration('update', 'restart', 'rollback');
export type UpdateKind = ValueOf<typeof updateKindCodec>;
export const updateStateCodec = enumeration('running', 'completed', 'paused');

/** The replacement of one unit's instances with a new version. */
const unitUpdateCodec = fields({
  unit: serviceNameCodec,
  version: count(),
  kind: updateKindCodec,
  state: updateStateCodec,
  /** The version that is being replaced, if the deployment's rollback target holds it. */
  fallbackVersion: optional(count()),
  policy: updatePolicyCodec,
  /** By replica number. */
  steps: list(stepCodec, { max: replicasMax }),
  /** The last failure of a new instance. An automatic rollback keeps the one that caused it. */
  failure: optional(failureCodec),
});
export type UnitUpdate = ValueOf<typeof unitUpdateCodec>;

/** The updates that a deployment's last change started or found unfinished. */
export const updateCodec = fields({
  deployment: serviceNameCodec,
  /** Wall-clock time of that change. */
  startedAtMs: count(),
  units: list(unitUpdateCodec, { max: unitsPerDeploymentMax }),
});
export type Update = ValueOf<typeof updateCodec>;

export const findUnitUpdate = (update: Update | undefined, name: string): UnitUpdate | undefined =>
  update?.units.find(({ unit }) => unit === name);

export const countSteps = ({ steps }: UnitUpdate, phase: Step['phase']): number =>
  steps.filter(step => step.phase === phase).length;

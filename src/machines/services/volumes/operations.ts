import { count, fields, flag, list, optional, text } from '../../../common/codec/codecs.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import { quoteToken } from '../../../common/tokenize.ts';
import { Aborted } from '../../contract/draft.ts';
import { query, stepwiseOperation } from '../../contract/machine.ts';
import { noResultBytes } from '../../contract/memory-estimate.ts';
import { needs } from '../../contract/permission.ts';
import { remedy } from '../../contract/when-full.ts';
import { requester } from '../deploy.ts';
import type { FleetView } from '../fleet-view.ts';
import type { ServicesState } from '../state.ts';
import { nodeNameCodec, serviceNameCodec } from '../unit.ts';
import { changeFleet, estimateFleetChange } from '../update.ts';
import { claimVolumes } from './claims.ts';
import { beginCopy, finishCopy } from './moves.ts';
import { moveWithVolumes } from './start-move.ts';
import {
  moveCodec,
  volumeCodec,
  volumeMessageMaxBytes,
  volumeNameMaxBytes,
  volumesPerUnitMax,
} from './volume.ts';
import { VolumeTable } from './volume-table.ts';

/** An agent records an instance's volumes before it starts the instance. */
const claimOperation = stepwiseOperation({
  code: 13,
  since: featureLevels.volumes,
  input: {
    instance: serviceNameCodec,
    epoch: count(),
    imageVolumes: list(
      fields({ service: serviceNameCodec, path: text({ max: volumeNameMaxBytes }) }),
      { max: volumesPerUnitMax },
    ),
  },
  output: { refusal: optional(text({ max: 200 * 1024 })), volumes: list(volumeCodec) },
  permission: needs.server,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  apply: (draft, request) => changeFleet(draft, fleet => claimVolumes(fleet, request)),
  text: ({ instance, epoch }) => `VOLUMES ${quoteToken(instance)} ${epoch}`,
});

/** The agent on a move's target begins to copy. */
const beginCopyOperation = stepwiseOperation({
  code: 14,
  since: featureLevels.volumes,
  input: { deployment: serviceNameCodec, node: nodeNameCodec },
  output: { move: optional(moveCodec) },
  permission: needs.server,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  apply: (draft, { deployment, node }) =>
    changeFleet(draft, fleet => ({ move: beginCopy(fleet, deployment, node) })),
  text: ({ deployment, node }) => `COPY ${quoteToken(deployment)} TO ${quoteToken(node)}`,
});

/** The agent on a move's target has copied and verified all volumes, or has failed to. */
const finishCopyOperation = stepwiseOperation({
  code: 15,
  since: featureLevels.volumes,
  input: {
    deployment: serviceNameCodec,
    attempt: count({ min: 1 }),
    error: optional(text({ max: volumeMessageMaxBytes })),
  },
  output: { isCurrent: flag },
  permission: needs.server,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  apply: (draft, result) => changeFleet(draft, fleet => ({ isCurrent: finishCopy(fleet, result) })),
  text: ({ deployment, attempt, error }) =>
    `COPY ${quoteToken(deployment)} ${attempt} ${error === undefined ? 'VERIFIED' : 'FAILED'}`,
});

type EmptyMoveRequest = {
  readonly deployment: string | undefined;
  readonly instance: string;
  readonly to: string | undefined;
  readonly by: string;
};

/** Moves an instance and starts it on empty volumes. May throw `Aborted`. */
export function moveWithoutData(fleet: FleetView, request: EmptyMoveRequest): void {
  const instance = fleet.instance(request.instance);
  if (instance === undefined || (request.deployment ?? instance.deployment) !== instance.deployment)
    throw new Aborted('instanceNotFound');
  if (!moveWithVolumes(fleet, instance, { ...request, copiesData: false }))
    throw new Aborted('noVolumes');
}

const moveEmptyOperation = stepwiseOperation({
  code: 16,
  since: featureLevels.volumes,
  input: {
    /** If set, the instance must belong to this deployment. */
    deployment: optional(serviceNameCodec),
    instance: serviceNameCodec,
    to: optional(nodeNameCodec),
    by: requester,
  },
  output: {},
  permission: needs.deployServices,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  *apply(draft, request) {
    yield* changeFleet(draft, fleet => moveWithoutData(fleet, request));
    return {};
  },
  text: ({ instance, to = '', by }) =>
    `MOVE ${quoteToken(instance)} ${quoteToken(to)} WITH EMPTY VOLUMES BY ${quoteToken(by)}`,
});

export const volumeOperations = {
  claimVolumes: claimOperation,
  beginCopy: beginCopyOperation,
  finishCopy: finishCopyOperation,
  moveEmpty: moveEmptyOperation,
};

/** Lists volumes and moves: all, those of a deployment, or those with a copy on a node. */
export const volumesQuery = query({
  input: { deployment: optional(serviceNameCodec), node: optional(nodeNameCodec) },
  output: { isTracked: flag, volumes: list(volumeCodec), moves: list(moveCodec) },
  permission: needs.readServices,
  cost: ({ volumes }: ServicesState) => volumes.size,
  execute: (state: ServicesState, { deployment, node }) => {
    const volumes =
      deployment === undefined ? state.volumes.values() : new VolumeTable(state).list(deployment);
    return {
      isTracked: state.tracksVolumes,
      volumes: volumes.filter(
        volume =>
          node === undefined || [volume, ...volume.discarded].some(copy => copy.node === node),
      ),
      moves: state.moves
        .values()
        .filter(move => (deployment ?? move.deployment) === move.deployment),
    };
  },
});

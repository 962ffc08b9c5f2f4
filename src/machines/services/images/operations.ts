import { count, fields, flag, list, optional, text } from '../../../common/codec/codecs.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import { quoteToken } from '../../../common/tokenize.ts';
import { query, stepwiseOperation } from '../../contract/machine.ts';
import { noResultBytes } from '../../contract/memory-estimate.ts';
import { needs } from '../../contract/permission.ts';
import { refused, remedy } from '../../contract/when-full.ts';
import { requireIndependent } from '../dependencies.ts';
import { applyDeployment, requester, requireDeployment } from '../deploy.ts';
import type { ServicesState } from '../state.ts';
import { serviceNameCodec, unitsPerDeploymentMax } from '../unit.ts';
import { getTraits } from '../unit-traits.ts';
import { changeFleet, estimateFleetChange } from '../update.ts';
import { volumeNameMaxBytes } from '../volumes/volume.ts';
import { imageDigestCodec, imageIdCodec, imagePinFields } from './pin.ts';
import { listPins, listPlannedUnits, pinImages, planImageUpdate } from './rules.ts';

const resolvedImageCodec = fields({
  service: serviceNameCodec,
  id: imageIdCodec,
  digest: optional(imageDigestCodec),
  isAlternative: flag,
});

/** An agent records the images of an instance before it starts them. */
const pinImagesOperation = stepwiseOperation({
  code: 18,
  since: featureLevels.pinnedImages,
  input: {
    deployment: serviceNameCodec,
    version: count(),
    images: list(resolvedImageCodec, { max: unitsPerDeploymentMax }),
  },
  output: {},
  permission: needs.server,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  *apply(draft, { images, ...release }) {
    yield* changeFleet(draft, fleet => pinImages(fleet, release, images));
    return {};
  },
  text: ({ deployment, version }) => `PIN ${quoteToken(deployment)} ${version}`,
});

/** Replaces the instances like a deploy, with the images that their tags name now. */
const updateImages = stepwiseOperation({
  code: 19,
  since: featureLevels.pinnedImages,
  input: { name: serviceNameCodec, service: optional(serviceNameCodec), by: requester },
  output: {},
  permission: needs.deployServices,
  proposedBy: 'client',
  isAudited: true,
  whenFull: refused,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  *apply(draft, { name, service, by }) {
    yield* changeFleet(draft, fleet => {
      const deployment = requireDeployment(fleet, name);
      const units = planImageUpdate(fleet, deployment, service);
      if (service !== undefined) requireIndependent(fleet, name, service, undefined);
      applyDeployment(fleet, { name, units, source: deployment.plan.source, by }, draft.level);
    });
    return {};
  },
  text: ({ name, service = '', by }) =>
    `UPDATE IMAGES ${quoteToken(name)} ${quoteToken(service)} BY ${quoteToken(by)}`,
});

export const imageOperations = { pinImages: pinImagesOperation, updateImages };

/** Lists the images of a deployment's plan and rollback target. `ids` is empty until one is pinned. */
export const imagesQuery = query({
  input: { deployment: serviceNameCodec },
  output: { images: list(fields({ ...imagePinFields, name: text({ max: volumeNameMaxBytes }) })) },
  permission: needs.readServices,
  cost: ({ deployments }: ServicesState, { deployment }) =>
    listPlannedUnits(deployments.get(deployment)).length,
  execute: (state: ServicesState, { deployment }) => {
    const pins = listPins(state, deployment);
    const units = listPlannedUnits(state.deployments.get(deployment));
    const images = units.flatMap(({ version, unit }) =>
      getTraits(unit).services.flatMap(({ name: service, image: name }) => {
        const pin = pins.find(entry => entry.version === version && entry.service === service);
        const unpinned = { version, service, pinnedAtMs: 0, digest: undefined, ids: [] };
        return name === '' ? [] : { ...(pin ?? unpinned), name };
      }),
    );
    return { images };
  },
});

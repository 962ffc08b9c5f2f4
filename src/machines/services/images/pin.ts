import type { ValueOf } from '../../../common/codec/codec.ts';
import { count, fields, list, optional, text } from '../../../common/codec/codecs.ts';
import { serviceNameCodec } from '../unit.ts';

export const imageIdCodec = text({ min: 1, max: 200 });
/** A reference that a registry resolves to fixed content, such as `nginx@sha256:…`. */
export const imageDigestMaxBytes = 500;
export const imageDigestCodec = text({ min: 1, max: imageDigestMaxBytes });
export const imageIdsMax = 100;

export const imagePinFields = {
  /** The version of the service's unit. */
  version: count(),
  service: serviceNameCodec,
  /** Wall-clock time at which the first instance resolved the image's name. */
  pinnedAtMs: count(),
  digest: optional(imageDigestCodec),
  /**
   * The engines' IDs and content hashes, first the ID of the first instance. They differ between CPUs
   * and local builds.
   */
  ids: list(imageIdCodec, { max: imageIdsMax }),
};
const imagePinCodec = fields(imagePinFields);
/** The image that one version of a service runs, wherever its tag points later. */
export type ImagePin = ValueOf<typeof imagePinCodec>;

/** The pins of a deployment's current plan and of its rollback target. */
export const deploymentImagesCodec = fields({
  deployment: serviceNameCodec,
  pins: list(imagePinCodec),
});
export type DeploymentImages = ValueOf<typeof deploymentImagesCodec>;

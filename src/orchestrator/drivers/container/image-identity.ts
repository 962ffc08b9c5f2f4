import { createHash } from 'node:crypto';
import { imageDigestMaxBytes } from '../../../machines/services/images/pin.ts';
import { parseImageName } from '../../spec/image-name.ts';
import type { Image } from './images.ts';

export const contentIdPrefix = 'content:';

/**
 * Returns the engine's ID of an image, and a hash of its layers and settings. The hash is the same
 * on every engine, whereas Docker's two image stores give one image different IDs.
 */
export function listImageIds({ Id, Os, Architecture, Created, RootFS, Config }: Image): string[] {
  if (!RootFS?.Layers?.length) return [Id];
  const { User, WorkingDir, Env, Entrypoint, Cmd, Labels, Volumes, ExposedPorts } = Config ?? {};
  // An engine reports an unset field as missing, null or empty.
  const settings = [User, WorkingDir, Env, Entrypoint, Cmd, Labels, Volumes, ExposedPorts].map(
    value => Object.entries(value ?? {}),
  );
  const content = JSON.stringify([Os, Architecture, Date.parse(Created), RootFS.Layers, settings]);
  return [Id, `${contentIdPrefix}${createHash('sha256').update(content).digest('hex')}`];
}

/** Returns the image's digest in the repository of `name`. Another repository may not be allowed. */
export function findDigest({ RepoDigests }: Image, name: string): string | undefined {
  const { written, repository } = parseImageName(name);
  const references = (RepoDigests ?? []).map(parseImageName);
  const reference =
    references.find(entry => entry.repository === repository) ??
    // Podman may have found a short name in any of its registries.
    references.find(entry => entry.written.endsWith(`/${written}`));
  const digest = reference && `${written}${reference.suffix}`;
  return digest && Buffer.byteLength(digest) <= imageDigestMaxBytes ? digest : undefined;
}

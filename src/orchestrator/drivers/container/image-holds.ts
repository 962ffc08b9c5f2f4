import type { ContainerEngine } from './container-engine.ts';
import { buildResourceName, type ResourceOwner } from './container-labels.ts';
import type { Image } from './images.ts';

/*
 * A hold is an agent's own tag on a pinned image. Docker's containerd store drops an image with its
 * last tag, even while a container runs it, and `docker image prune` does so on every store.
 *
 * The engine keeps one tag time per image, which a hold overwrites. The tag therefore preserves that
 * time: it is `ID-TAGGED_AT_MS-HELD_AT_MS`.
 */

const repositoryPrefix = 'localhost/gossip-raft-pinned';
/** The time within which the engine is taken to have set a requested tag. */
const tagDelayMaxMs = 10_000;

const getRepository = (owner: ResourceOwner): string => buildResourceName(owner, repositoryPrefix);

const filterTags = (tags: readonly string[] | undefined, prefix: string): string[] =>
  (tags ?? []).filter(tag => tag.startsWith(prefix));

export async function holdImage({ api }: ContainerEngine, owner: ResourceOwner, image: Image) {
  const repo = getRepository(owner);
  // The end of the hold would delete an image that its user has kept without any name.
  const hasName = Boolean(image.RepoTags?.length || image.RepoDigests?.length);
  if (!hasName || filterTags(image.RepoTags, repo).length > 0) return;
  const shortId = image.Id.replace(/^sha256:/, '').slice(0, 12);
  await api
    .getImage(image.Id)
    .tag({ repo, tag: `${shortId}-${getTaggedAtMs(image)}-${Date.now()}` });
}

export async function listHolds({ api }: ContainerEngine, owner: ResourceOwner) {
  return (await api.listImages()).flatMap(({ Id: id, RepoTags }) =>
    filterTags(RepoTags, getRepository(owner)).map(tag => ({ id, tag })),
  );
}

/** Returns when a user last tagged the image. Podman records only when it was built. */
export function getTaggedAtMs({
  Created,
  RepoTags,
  Metadata,
}: Image & { Metadata?: { LastTagTime?: string } }): number {
  const lastMs = Math.max(
    0,
    Date.parse(Created) || 0,
    Date.parse(Metadata?.LastTagTime ?? '') || 0,
  );
  const preserved = filterTags(RepoTags, repositoryPrefix).flatMap(tag => {
    const [taggedAtMs = 0, heldAtMs = 0] = tag.split('-').slice(-2).map(Number);
    return lastMs <= heldAtMs + tagDelayMaxMs ? taggedAtMs : [];
  });
  return Math.min(lastMs, ...preserved);
}

import { cpSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { Podman } from '../../fixtures/podman.ts';
import type { ReleaseBuild } from '../../fixtures/release-build.ts';
import { createMachineModule } from './every-kind.ts';
import { pauseImage } from './kubernetes-node.ts';
import { createDirectory, run } from './support.ts';

export const currentImage = 'localhost/gossip-raft';
export const releasedImage = 'localhost/gossip-raft:released';
/** Loads the state machine that both images have. */
export const machineFlag = '--machine=/counter.mjs';

/**
 * Builds the images for a node, and returns their archive. With `release`, the archive also has
 * `releasedImage`.
 */
export async function buildImages(release?: ReleaseBuild): Promise<string> {
  const [podman, directory] = [new Podman(), createDirectory()];
  const derive = (tag: string, instructions: string) => {
    writeFileSync(join(directory, 'Containerfile'), `FROM ${currentImage}\n${instructions}\n`);
    return podman.run('build', `--tag=${tag}`, directory);
  };
  await podman.open();
  await podman.stop();
  await podman.derive(pauseImage, 'CMD ["sleep", "86400"]');
  await run('env', `RAFT_ENGINE=${podman.createCommand()}`, 'scripts/build_image.sh', 'local');
  writeFileSync(join(directory, 'counter.mjs'), createMachineModule('/app'));
  await derive(currentImage, 'COPY counter.mjs /');
  if (release !== undefined) {
    cpSync(release.root, join(directory, 'release'), { recursive: true });
    await run('chmod', '-R', 'a+rX', join(directory, 'release'));
    // A server starts its agent from this path.
    const main = 'release/dist/main.js';
    symlinkSync(relative(join(release.root, 'dist'), release.main), join(directory, main));
    await derive(releasedImage, `COPY release /app/release\nENTRYPOINT ["node", "/app/${main}"]`);
  }
  const archive = join(createDirectory(), 'images.tar');
  const images = [pauseImage, currentImage, ...(release === undefined ? [] : [releasedImage])];
  await podman.run('save', '--multi-image-archive', `--output=${archive}`, ...images);
  return archive;
}

import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { dirname, parse } from 'node:path';

/** Bundled CommonJS code still loads built-in modules with `require`. */
const banner = "const require = process.getBuiltinModule('module').createRequire(import.meta.url);";

/**
 * Bundles each `--machine` file with its imports, and returns the code by file name. The name has a
 * hash of the code, so an edit restarts the servers and never replaces a file that one is using.
 */
export async function bundleMachines(paths) {
  return Object.fromEntries(await Promise.all(paths.map(bundleMachine)));
}

async function bundleMachine(path) {
  if (!existsSync(path)) {
    throw new Error(`--machine: ${path} does not exist; pass every file with --machine again`);
  }
  const { build } = await import('esbuild');
  const { outputFiles } = await build({
    entryPoints: [path],
    // The bundle names its sources relative to this directory.
    absWorkingDir: dirname(path),
    bundle: true,
    write: false,
    platform: 'node',
    format: 'esm',
    target: 'node26',
    keepNames: true,
    external: ['gossip-raft'],
    banner: { js: banner },
    logLevel: 'silent',
  }).catch(cause => {
    throw new Error(`--machine: cannot bundle ${path}: ${cause.message}`, { cause });
  });
  const [{ text }] = outputFiles;
  const hash = createHash('sha256').update(text).digest('hex').slice(0, 12);
  // A systemd unit would need other characters escaped.
  return [`${parse(path).name.replaceAll(/\W/g, '_')}-${hash}.mjs`, text];
}

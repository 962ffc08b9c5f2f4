import { dirname, join, relative, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { buildRelease } from '../../fixtures/release-build.ts';
import type { ReleaseProject } from './release-project.ts';

/** The SDK that a release's tests import. Their servers are always the current build. */
export type SdkVersion = 'current' | 'released';

/** The modules that stand for an entry point in the tests of some release, with its subpath. */
const entryPoints: Readonly<Record<string, string>> = {
  'src/index.ts': '',
  'src/config/load-configuration.ts': '',
  'src/gateway/run-gateway.ts': '',
  'src/client/index.ts': '/client',
  'src/client/kv/text-keys.ts': '/client',
  'src/sdk/client.ts': '/client',
  'src/sdk/client/client.ts': '/client',
  'src/sdk/client/create-client.ts': '/client',
  'src/sdk/connect.ts': '/client',
  'src/jobs/index.ts': '/jobs',
  'src/sdk/jobs/index.ts': '/jobs',
  'src/sdk/bullmq/index.ts': '/bullmq',
  'src/sdk/machine.ts': '/machine',
  'src/testing/index.ts': '/testing',
};

/** Internal modules that only set tests up, for example by issuing certificates. */
const setupModules =
  /^src\/((security|launcher)\/.*|api\/watch-events|cli\/(node-command|program)|common\/(call-key|feature-levels|types))\.ts$/;
/** Test files that import internal modules only to set tests up. */
const setupImporters = /^test\/sdk\/endpoints\//;

/** A test ends with this error as soon as it uses any other module of the product. */
export const internalModuleError = 'the package does not export this module';
// esbuild copies a module's own properties, so the trap must be in the prototype.
const internalModule = `module.exports = Object.create(new Proxy({}, {
  get(_, name) { if (name !== '__esModule') throw new Error('${internalModuleError}'); },
}));`;

export const toOutputPath = (file: string): string => join('out', file.replace(/\.ts$/, '.js'));

/** Compiles test files of the release, each with the fixtures that it imports. */
export async function compileTests(
  project: ReleaseProject,
  files: readonly string[],
  sdk: SdkVersion,
): Promise<void> {
  await build({
    absWorkingDir: project.root,
    entryPoints: [...files],
    outbase: '.',
    outdir: 'out',
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    target: 'node20',
    logLevel: 'error',
    plugins: [redirectImports(project, sdk)],
  });
}

/** The root entry point embeds servers and gateways, so it is always the current one. */
const locateEntryPoint = ({ release }: ReleaseProject, sdk: SdkVersion, subpath: string): string =>
  sdk === 'current' || subpath === ''
    ? `gossip-raft${subpath}`
    : `${dirname(buildRelease(release).main)}${subpath}.js`;

const redirectImports = (project: ReleaseProject, sdk: SdkVersion): Plugin => ({
  name: 'redirect-imports',
  setup(builder) {
    builder.onResolve({ filter: /\/src\// }, ({ path, resolveDir, importer }) => {
      const module = relative(project.root, resolve(resolveDir, path));
      const subpath = entryPoints[module];
      if (subpath !== undefined)
        return { path: locateEntryPoint(project, sdk, subpath), external: true };
      const isSetup =
        setupModules.test(module) || setupImporters.test(relative(project.root, importer));
      return isSetup || sdk === 'released' ? undefined : { path: module, namespace: 'internal' };
    });
    builder.onLoad({ filter: /./, namespace: 'internal' }, () => ({ contents: internalModule }));
    builder.onLoad({ filter: /\.ts$/, namespace: 'file' }, ({ path }) => {
      // A fixture finds a program next to itself, not next to the test that it is bundled into.
      const url = pathToFileURL(join(project.root, toOutputPath(relative(project.root, path))));
      const source = project.read(path).replaceAll('import.meta.url', JSON.stringify(url));
      return { contents: project.redirect(source), loader: 'ts' };
    });
  },
});

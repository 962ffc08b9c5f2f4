import { dirname, join, relative, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../../fixtures/release-build.ts';
import { previousRelease } from '../release-table.ts';
import { ReleaseProject } from './release-project.ts';

/** The modules that stand for an entry point in the release's tests, with its subpath. */
const entryPoints: Readonly<Record<string, string>> = {
  'src/index.ts': '',
  'src/config/load-configuration.ts': '',
  'src/gateway/run-gateway.ts': '',
  'src/client/kv/text-keys.ts': '/client',
  'src/sdk/client.ts': '/client',
  'src/sdk/client/client.ts': '/client',
  'src/sdk/client/create-client.ts': '/client',
  'src/sdk/connect.ts': '/client',
  'src/sdk/jobs/index.ts': '/jobs',
  'src/sdk/bullmq/index.ts': '/bullmq',
};

/** Tests load this file by path instead of importing it. */
const loadedMachine = 'test/sdk/client/stock-machine.ts';

const toOutputPath = (file: string): string => join('out', file.replace(/\.ts$/, '.js'));

for (const entryPoint of ['client', 'jobs', 'bullmq']) {
  testUnless(missingRelease(previousRelease))(
    `gossip-raft/${entryPoint} of ${previousRelease} passes its conformance tests against current servers`,
    async t => {
      const project = await ReleaseProject.create(t);
      const file = `test/sdk/${entryPoint}/conformance.extended.test.ts`;
      await build({
        absWorkingDir: project.root,
        entryPoints: [file, loadedMachine],
        outbase: '.',
        outdir: 'out',
        bundle: true,
        packages: 'external',
        platform: 'node',
        format: 'esm',
        target: 'node26',
        logLevel: 'error',
        plugins: [redirectImports(project)],
      });
      const ava = ['node_modules/.bin/ava', '--timeout=4m', toOutputPath(file)];
      const { isSuccess, stdout, stderr } = await project.runNode('.', ava);
      t.true(isSuccess, `${stdout}\n${stderr}`);
      t.regex(stdout, /\d+ tests passed\s*$/);
    },
  );
}

/** The root entry point embeds servers and gateways, so it is the current one. */
const locateEntryPoint = (subpath: string): string =>
  subpath === '' ? 'gossip-raft' : `${dirname(buildRelease(previousRelease).main)}${subpath}.js`;

function redirectImports(project: ReleaseProject): Plugin {
  return {
    name: 'redirect-imports',
    setup(builder) {
      builder.onResolve({ filter: /\/src\// }, ({ path, resolveDir }) => {
        const subpath = entryPoints[relative(project.root, resolve(resolveDir, path))];
        return subpath === undefined
          ? undefined
          : { path: locateEntryPoint(subpath), external: true };
      });
      builder.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        // A fixture finds a program next to itself, not next to the test that it is bundled into.
        const url = pathToFileURL(join(project.root, toOutputPath(relative(project.root, path))));
        const source = project.read(path).replaceAll('import.meta.url', JSON.stringify(url));
        return { contents: project.redirect(source), loader: 'ts' };
      });
    },
  };
}

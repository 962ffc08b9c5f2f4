import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { createLocalWorkspace } from '../../../src/cli/services/local-workspace.ts';
import { decodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { encode } from '../../../src/common/codec/codec.ts';
import { runToEnd } from '../../../src/common/steps.ts';
import { unitCodec } from '../../../src/machines/services/unit.ts';
import { formatDiagnostic } from '../../../src/orchestrator/compose/bad-deployment.ts';
import type { LocalProject } from '../../../src/orchestrator/compose/project/find-files.ts';
import { inspectDeployment } from '../../../src/orchestrator/compose/read-deployment.ts';
import type { AllowList } from '../../../src/orchestrator/spec/requirements.ts';
import { unitSpecSchema } from '../../../src/orchestrator/spec/unit-spec.ts';
import { validateDeployment } from '../../../src/server/validation/services/deployment.ts';

export type Files = Readonly<Record<string, string | Buffer>>;

/** Writes the files to a temporary folder named `shop`, and returns its path. */
export function writeProject(t: ExecutionContext, files: Files): string {
  const parent = mkdtempSync(join(tmpdir(), 'compose-'));
  t.teardown(() => rmSync(parent, { recursive: true }));
  const folder = join(parent, 'shop');
  mkdirSync(folder);
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    // Templates write variables as %{NAME}, which JavaScript leaves alone.
    writeFileSync(
      join(folder, name),
      typeof content === 'string' ? content.split('%{').join('${') : content,
    );
  }
  return folder;
}

type ReadOptions = Partial<Omit<LocalProject, 'workspace'>> & {
  readonly variables?: Readonly<Record<string, string>>;
  readonly name?: string;
  readonly allow?: AllowList;
};

/** Reads a project as the CLI does. Asserts that the servers would accept a valid one. */
export function readFiles(t: ExecutionContext, files: Files, options: ReadOptions = {}) {
  const { variables = {}, name, allow, ...project } = options;
  const workspace = createLocalWorkspace(
    { HOME: '/home/user', ...variables },
    writeProject(t, files),
  );
  const input = { from: { paths: [], ...project, workspace }, name };
  const { deployment, failure, warnings } = inspectDeployment(input, {
    takenPorts: new Set(),
    allow,
  });
  const units = (failure === undefined ? (deployment?.units ?? []) : []).map(unit => {
    encode(unitCodec, unit);
    const source = deployment?.source ?? unit.content;
    t.is(runToEnd(validateDeployment({ name: 'shop', units: [unit], source, by: '' })), undefined);
    return { ...unit, spec: unitSpecSchema.parse(JSON.parse(decodeUtf8(unit.content))) };
  });
  return {
    ...{ name: deployment?.name, units, kind: failure?.kind },
    services: Object.fromEntries(
      units.flatMap(({ spec }) => spec.services.map(service => [service.name, service])),
    ),
    errors: (failure?.errors ?? []).map(formatDiagnostic),
    warnings: warnings.map(formatDiagnostic).join('\n'),
  };
}

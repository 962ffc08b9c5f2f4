import { basename } from 'node:path';
import { describeValue } from '../../../common/errors/validation-message.ts';
import { quoteForShell } from '../../../common/shell-quote.ts';
import { composeNameSchema } from '../../spec/field-rules.ts';
import { createFatalError, type Diagnostics } from '../diagnostics.ts';
import { chooseName, type Dialect, selectDialect } from '../dialect.ts';
import type { ComposeDocument } from '../keys/document-keys.ts';
import { parseYaml } from '../syntax/parse-yaml.ts';
import { getChild, getEntries, getString, type TreeNode, toItems } from '../syntax/tree.ts';
import {
  type ComposeFile,
  type LocalProject,
  readComposeFiles,
  readUserVariables,
  toComposeFile,
} from './find-files.ts';
import { loadDocuments } from './load-files.ts';
import { removeReplacedItems } from './merge.ts';
import { type Reporter, validateDocument } from './validate-document.ts';
import { Variables } from './variables.ts';
import type { Workspace } from './workspace.ts';

export type ProjectInput = {
  /** A single document without access to files or variables, or a project on the user's machine. */
  readonly from: Uint8Array | LocalProject;
  /** The name from `--name` or the `name` parameter. */
  readonly name?: string | undefined;
};

/** A merged and validated Compose project, with only the services of active profiles. */
export type Project = {
  readonly name: string | undefined;
  /** The content of the first file. */
  readonly source: Uint8Array;
  /** The folder of the first file, or `--project-directory`. */
  readonly folder: string;
  /** The merged files, with variables replaced. */
  readonly tree: TreeNode;
  readonly document: ComposeDocument;
  readonly dialect: Dialect;
  readonly driver: (typeof drivers)[keyof typeof drivers];
  /** Services that no active profile selects. */
  readonly inactiveServices: ReadonlySet<string>;
  readonly workspace: Workspace | undefined;
  readonly variables: Variables;
  readonly diagnostics: Diagnostics;
  readonly report: Reporter;
};

const drivers = {
  Docker: 'docker',
  Process: 'process',
  Kubernetes: 'kubernetes',
  Mock: 'mock',
} as const;

/** Reads a project. Reports problems to `diagnostics`, and throws a BadDeployment for a fatal one. */
export function readProject(input: ProjectInput, diagnostics: Diagnostics): Project {
  const { from } = input;
  const local = from instanceof Uint8Array ? undefined : from;
  const files =
    from instanceof Uint8Array
      ? [toComposeFile(from, { name: undefined, folder: '/' })]
      : readComposeFiles(from, diagnostics);
  const [{ bytes: source, source: firstFile }] = files as [ComposeFile];
  const { folder } = firstFile;
  const documents = files.flatMap(file => parseYaml(file.source));
  const dialect = selectDialect(documents);
  const userVariables = createVariables(local, folder, diagnostics);
  const name = readName(input, documents, { dialect, variables: userVariables, diagnostics });
  const variables =
    name === undefined ? userVariables : userVariables.with('COMPOSE_PROJECT_NAME', name);
  const context = { variables, diagnostics, workspace: local?.workspace };
  const usage = { files: 0, weight: 0 };
  const merged = loadDocuments(documents, { ...context, includeChain: [], usage }) as TreeNode;
  const profiles = local?.profiles ?? variables.values.get('COMPOSE_PROFILES')?.split(',') ?? [];
  const { tree, inactiveServices } = selectServices(merged, profiles, diagnostics);
  const { document, report } = validateDocument(tree, diagnostics);
  if (document.ServiceType !== undefined && document['x-service-type'] !== undefined)
    report.error(['ServiceType'], 'conflicts with "x-service-type"; remove one');
  const driver = drivers[document.ServiceType ?? document['x-service-type'] ?? 'Docker'];
  return {
    ...context,
    dialect,
    name,
    source,
    folder,
    tree,
    document,
    driver,
    inactiveServices,
    report,
  };
}

function createVariables(
  local: LocalProject | undefined,
  folder: string,
  diagnostics: Diagnostics,
): Variables {
  if (local !== undefined)
    return new Variables(readUserVariables(local, folder, diagnostics), {}, diagnostics);
  // The sender may have the variable, so an empty value could be wrong: an empty password, say.
  const unsetError =
    'a document sent over the network has no environment; use "gossip-raft deploy", inline the value, or escape $ as $$';
  return new Variables(new Map(), { unsetError }, diagnostics);
}

function readName(
  input: ProjectInput,
  documents: readonly TreeNode[],
  { dialect, variables, diagnostics }: Pick<Project, 'dialect' | 'variables' | 'diagnostics'>,
): string | undefined {
  const node = documents.map(document => getChild(document, 'name')).findLast(Boolean);
  const text = node?.kind === 'scalar' && node.value !== null ? String(node.value) : '';
  const declared = (node && variables.expand(text, node.position)) || undefined;
  const { name: file, folder = '' } = documents[0]?.position.source ?? {};
  const { name, warning } = chooseName(dialect, {
    requested: input.name,
    declared,
    variable: variables.values.get('COMPOSE_PROJECT_NAME') || undefined,
    location: file === undefined ? undefined : { file, folder: basename(folder) },
  });
  if (warning !== undefined) diagnostics.warn(undefined, warning);
  const rule = composeNameSchema.optional().safeParse(name).error?.issues[0]?.message;
  const problem = `is ${describeValue(name)}, ${rule}`;
  if (rule !== undefined && name === declared)
    diagnostics.error(node?.position, `"name" ${problem}`);
  else if (rule !== undefined)
    diagnostics.error(undefined, `the name of the deployment ${problem}; set "name" in the file`);
  return rule === undefined ? name : undefined;
}

/** Leaves out the services that have `profiles` of which none is active. */
function selectServices(
  root: TreeNode,
  profiles: readonly string[],
  diagnostics: Diagnostics,
): { tree: TreeNode; inactiveServices: ReadonlySet<string> } {
  const services = getChild(root, 'services');
  const inactiveServices = new Set<string>();
  if (root.kind !== 'map' || services?.kind !== 'map') return { tree: root, inactiveServices };
  const activeProfiles = new Set(profiles.map(profile => profile.trim()));
  const entries = new Map<string, TreeNode>();
  for (const [name, service] of getEntries(services)) {
    const names = toItems(getChild(service, 'profiles')).flatMap(item => getString(item) ?? []);
    if (names.length === 0 || ['*', ...names].some(profile => activeProfiles.has(profile))) {
      entries.set(name, removeReplacedItems(service));
      continue;
    }
    inactiveServices.add(name);
    const advice = `"gossip-raft deploy --profile ${quoteForShell(names[0] ?? '')}" includes it`;
    diagnostics.warn(service.position, `"services.${name}" is not deployed: ${advice}`);
  }
  if (entries.size === 0 && inactiveServices.size > 0) {
    const message = 'no service is selected, because all have "profiles"; pass --profile';
    throw createFatalError('invalid', services.position, message);
  }
  const rootEntries = new Map(root.entries).set('services', { ...services, entries });
  return { tree: { ...root, entries: rootEntries }, inactiveServices };
}

import { dirname, join, resolve } from 'node:path';
import { unitsPerDeploymentMax } from '../../../machines/services/unit.ts';
import { createFatalError } from '../diagnostics.ts';
import { parseYaml } from '../syntax/parse-yaml.ts';
import {
  expandedWeightMax,
  getChild,
  getEntries,
  getString,
  getTotalWeight,
  type MapNode,
  type Position,
  type TreeNode,
  toItems,
  withChild,
} from '../syntax/tree.ts';
import { type ExpansionContext, expandValues } from './expand-values.ts';
import { mergeNodes } from './merge.ts';
import { readSourceFile, type Workspace } from './workspace.ts';

/* Combines a project's files, with everything that they include or extend, into one document. */

export type LoadContext = ExpansionContext & {
  readonly workspace: Workspace | undefined;
  /** The files whose `include` is being loaded, to detect cycles. */
  readonly includeChain: readonly string[];
  /** The work done so far, shared by all files of the project. */
  readonly usage: { files: number; weight: number };
};

const filesMax = 200;
const resourceSections = ['services', 'volumes', 'networks', 'secrets', 'configs'] as const;

/** Merges documents in order. Returns undefined if there are none. */
export function loadDocuments(
  documents: readonly TreeNode[],
  context: LoadContext,
): TreeNode | undefined {
  let merged: TreeNode | undefined;
  for (const document of documents) {
    const expanded = expandValues(document, context);
    if (expanded.kind !== 'map') return expanded;
    merged = mergeNodes(merged, applyExtends(applyIncludes(expanded, context), context));
    // Each merge copies the maps of the earlier documents.
    if (documents.length > 1) chargeWeight(merged, context);
  }
  return merged;
}

function chargeWeight(node: TreeNode, { usage }: LoadContext): void {
  usage.weight += getTotalWeight(node);
  if (usage.weight <= 4 * expandedWeightMax) return;
  const message = 'merging and "extends" produce more than 200000 values or 20 MB';
  throw createFatalError('tooLarge', node.position, message);
}

function readDocuments(
  file: { path: string; folder: string; position: Position },
  context: LoadContext,
): readonly TreeNode[] {
  context.usage.files += 1;
  if (context.usage.files > filesMax) {
    const message = `"include" and "extends" read more than ${filesMax} files`;
    throw createFatalError('tooLarge', file.position, message);
  }
  const source = readSourceFile(file, context);
  return source === undefined ? [] : parseYaml(source);
}

function applyIncludes(document: MapNode, context: LoadContext): MapNode {
  let result = withChild(document, 'include', undefined);
  for (const entry of toItems(getChild(document, 'include'))) {
    const included = loadInclude(entry, context);
    for (const section of resourceSections) {
      const [resources, ownResources] = [getChild(included, section), getChild(result, section)];
      if (resources === undefined) continue;
      const merged = ownResources ? mergeNodes(resources, ownResources, [section]) : resources;
      result = withChild(result, section, merged);
    }
  }
  return result;
}

/** Loads an included project, which has its own folder and its own `.env`. */
function loadInclude(entry: TreeNode, context: LoadContext): TreeNode | undefined {
  const { position } = entry;
  const { diagnostics, includeChain } = context;
  const resolvePaths = (node: TreeNode | undefined): string[] =>
    toItems(node).flatMap(item => {
      const path = getString(item);
      if (path === undefined) diagnostics.error(item.position, '"include" expects a path here');
      return path === undefined ? [] : resolve(position.source.folder, path);
    });
  rejectUnknownKeys(entry, 'include', ['path', 'env_file', 'project_directory'], context);
  const paths = resolvePaths(getChild(entry, 'path') ?? entry);
  const [mainPath] = paths;
  if (mainPath === undefined) return undefined;
  if (includeChain.includes(mainPath)) {
    diagnostics.error(position, `"include" has a cycle through ${mainPath}`);
    return undefined;
  }
  const [folder = dirname(mainPath)] = resolvePaths(getChild(entry, 'project_directory'));
  const documents = paths.flatMap(path => readDocuments({ path, folder, position }, context));
  const envPaths = resolvePaths(getChild(entry, 'env_file'));
  const isOptional = envPaths.length === 0;
  const envFiles = (isOptional ? [join(folder, '.env')] : envPaths).flatMap(path => {
    const source = readSourceFile({ path, folder, position, isOptional }, context);
    return source === undefined ? [] : { source };
  });
  const variables = context.variables.withDefaults(context.variables.readEnvFiles(envFiles));
  return loadDocuments(documents, {
    ...context,
    variables,
    includeChain: [...includeChain, mainPath],
  });
}

function rejectUnknownKeys(
  node: TreeNode,
  parent: string,
  knownKeys: readonly string[],
  { diagnostics }: LoadContext,
): void {
  for (const [key, { position }] of getEntries(node)) {
    if (knownKeys.includes(key) || key.startsWith('x-')) continue;
    const message = `"${parent}" has an unknown key ${JSON.stringify(key)}`;
    diagnostics.error(position, `${message}; expected ${knownKeys.join(', ')}`);
  }
}

function applyExtends(document: MapNode, context: LoadContext): MapNode {
  const services = getChild(document, 'services');
  if (services?.kind !== 'map') return document;
  const fileCache = new Map<string, TreeNode | undefined>();
  const entries = [...services.entries].map(
    ([name, service]) =>
      [name, extendService(service, services, { ...context, fileCache, chain: [] })] as const,
  );
  return withChild(document, 'services', { ...services, entries: new Map(entries) });
}

type ExtendsContext = LoadContext & {
  /** The services of each file that was read. */
  readonly fileCache: Map<string, TreeNode | undefined>;
  /** The services that extend the current one, to detect cycles. */
  readonly chain: readonly TreeNode[];
};

/** Merges a service into the service that it extends. `siblings` are the services of its file. */
function extendService(service: TreeNode, siblings: TreeNode, context: ExtendsContext): TreeNode {
  const reference = getChild(service, 'extends');
  if (reference === undefined || service.kind !== 'map') return service;
  const ownKeys = withChild(service, 'extends', undefined);
  const fail = (problem: string): TreeNode => {
    context.diagnostics.error(reference.position, `"extends" ${problem}`);
    return ownKeys;
  };
  rejectUnknownKeys(reference, 'extends', ['service', 'file'], context);
  const name = getString(getChild(reference, 'service') ?? reference);
  if (name === undefined) return fail('expects the name of a service');
  if (context.chain.includes(service) || context.chain.length > unitsPerDeploymentMax)
    return fail('has a cycle');
  const file = getString(getChild(reference, 'file'));
  const candidates =
    file === undefined ? siblings : readServices(file, reference.position, context);
  if (candidates === undefined) return ownKeys;
  const base = getChild(candidates, name);
  if (base === undefined)
    return fail(
      `refers to ${JSON.stringify(name)}, which is not a service in ${file ?? 'this file'}`,
    );
  const extendedBase = extendService(base, candidates, {
    ...context,
    chain: [...context.chain, service],
  });
  const merged = mergeNodes(extendedBase, { ...ownKeys, tag: undefined }, ['services', name]);
  chargeWeight(merged, context);
  return { ...merged, tag: service.tag };
}

/** Returns the services of another file, or undefined if it cannot be read. */
function readServices(
  file: string,
  position: Position,
  context: ExtendsContext,
): TreeNode | undefined {
  const path = resolve(position.source.folder, file);
  if (!context.fileCache.has(path)) {
    const document = readDocuments({ path, folder: dirname(path), position }, context)
      .map(part => expandValues(part, context))
      .reduce<TreeNode | undefined>((merged, part) => mergeNodes(merged, part), undefined);
    const noServices: MapNode = { kind: 'map', entries: new Map(), position };
    context.fileCache.set(path, document && (getChild(document, 'services') ?? noServices));
  }
  return context.fileCache.get(path);
}

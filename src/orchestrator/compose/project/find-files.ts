import { delimiter, dirname, join, resolve } from 'node:path';
import { sourceMaxBytes } from '../../../machines/services/state.ts';
import { createFatalError, Diagnostics } from '../diagnostics.ts';
import { decodeSource } from '../syntax/decode-text.ts';
import type { SourceFile } from '../syntax/tree.ts';
import { Variables } from './variables.ts';
import { describeReadError, readSourceFile, toDisplayPath, type Workspace } from './workspace.ts';

/** A project on the user's machine, as the options of `deploy` describe it. */
export type LocalProject = {
  readonly workspace: Workspace;
  /** Compose files or a folder. Defaults to `COMPOSE_FILE`, or else the current folder. */
  readonly paths: readonly string[];
  /** Replaces `.env`. */
  readonly envFiles?: readonly string[] | undefined;
  /** Defaults to the folder of the first file. */
  readonly projectFolder?: string | undefined;
  /** Defaults to `COMPOSE_PROFILES`. */
  readonly profiles?: readonly string[] | undefined;
};

export type ComposeFile = { readonly bytes: Uint8Array; readonly source: SourceFile };

/** In order of preference. */
const defaultNames = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'];
const overrideNames = ['compose.override', 'docker-compose.override'].flatMap(name => [
  `${name}.yml`,
  `${name}.yaml`,
]);

/** Decodes a Compose file. Throws a BadDeployment if it is too large or not text. */
export function toComposeFile(bytes: Uint8Array, file: Omit<SourceFile, 'text'>): ComposeFile {
  if (bytes.length <= sourceMaxBytes) return { bytes, source: decodeSource(bytes, file) };
  const message = `${file.name ?? 'the document'} is larger than ${sourceMaxBytes / 1024} KiB`;
  throw createFatalError('tooLarge', undefined, message);
}

/** Reads the Compose files of a project, in merge order. Throws a BadDeployment on failure. */
export function readComposeFiles(project: LocalProject, diagnostics: Diagnostics): ComposeFile[] {
  const { workspace, projectFolder } = project;
  const givenPaths = project.paths.length > 0 ? project.paths : listDefaultPaths(project);
  const paths = givenPaths.flatMap(path =>
    accessFile(workspace, resolve(workspace.currentFolder, path), absolutePath =>
      workspace.stat(absolutePath)?.kind === 'folder'
        ? findInFolder(workspace, absolutePath)
        : [absolutePath],
    ),
  );
  const [firstPath = ''] = paths;
  const folder = resolve(workspace.currentFolder, projectFolder ?? dirname(firstPath));
  if (paths.length === 1 && defaultNames.some(name => join(folder, name) === firstPath)) {
    const override = findFirst(workspace, folder, overrideNames);
    const advice = 'is not applied, because another file was named; name both, or only the folder';
    if (override) diagnostics.warn(undefined, `${toDisplayPath(workspace, override)} ${advice}`);
  }
  return paths.map(path => {
    const bytes = accessFile(workspace, path, workspace.readFile);
    return toComposeFile(bytes, { name: toDisplayPath(workspace, path), folder });
  });
}

function accessFile<Result>(
  workspace: Workspace,
  path: string,
  access: (path: string) => Result,
): Result {
  try {
    return access(path);
  } catch (error) {
    const message = `${toDisplayPath(workspace, path)} ${describeReadError(error)}`;
    throw createFatalError('unreadable', undefined, message);
  }
}

function listDefaultPaths(project: LocalProject): readonly string[] {
  const folder = resolve(project.workspace.currentFolder, project.projectFolder ?? '.');
  // Problems in `.env` are reported when it is read for the project.
  const variables = readUserVariables(project, folder, new Diagnostics());
  const separator = variables.get('COMPOSE_PATH_SEPARATOR') || delimiter;
  return (variables.get('COMPOSE_FILE') || undefined)?.split(separator) ?? [folder];
}

const findFirst = (
  workspace: Workspace,
  folder: string,
  names: readonly string[],
): string | undefined =>
  names.map(name => join(folder, name)).find(path => workspace.stat(path) !== undefined);

function findInFolder(workspace: Workspace, folder: string): readonly string[] {
  const path = findFirst(workspace, folder, defaultNames);
  if (path === undefined) {
    const message = `${folder} has no compose.yaml or docker-compose.yml; name the file to deploy`;
    throw createFatalError('unreadable', undefined, message);
  }
  const override = findFirst(workspace, folder, overrideNames);
  return override === undefined ? [path] : [path, override];
}

/** Returns the user's environment, completed by `--env-file` or else the `.env` in `folder`. */
export function readUserVariables(
  { workspace, envFiles = [] }: LocalProject,
  folder: string,
  diagnostics: Diagnostics,
): ReadonlyMap<string, string> {
  const isOptional = envFiles.length === 0;
  const files = (isOptional ? [join(folder, '.env')] : envFiles).flatMap(file => {
    const path = resolve(workspace.currentFolder, file);
    const request = { path, folder, position: undefined, isOptional };
    const source = readSourceFile(request, { workspace, diagnostics });
    return source === undefined ? [] : { source };
  });
  const environment = new Variables(workspace.variables, {}, diagnostics);
  return environment.withDefaults(environment.readEnvFiles(files)).values;
}

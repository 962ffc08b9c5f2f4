import { createHash } from 'node:crypto';
import { join, posix, relative, resolve } from 'node:path';
import { driverConfigMaxBytes } from '../../../machines/services/unit.ts';
import type { InlineFile } from '../../spec/container-settings.ts';
import { absolutePathSchema } from '../../spec/field-rules.ts';
import type { ServiceSpec } from '../../spec/unit-spec.ts';
import { createFatalError } from '../diagnostics.ts';
import type { ComposeService } from '../keys/service-keys.ts';
import type { Project } from '../project/read-project.ts';
import { noWorkspaceReason } from '../project/workspace.ts';
import type { KeyPath } from '../syntax/tree.ts';
import { getReferencedService, getService } from './dependencies.ts';
import { type FolderEntry, type LocalContent, LocalFiles } from './local-files.ts';
import { getDefinition, getExternalName } from './networks.ts';

type FileDefinition = Project['document']['configs'][string];
type Mount = ComposeService['volumes'][number];
/** A mount, the service that declares it, and its location. */
type DeclaredMount = Mount & { readonly owner: string; readonly path: KeyPath };

/** The volumes, host paths and travelling files of one service. */
export type ServiceStorage = {
  readonly mounts: ServiceSpec['mounts'];
  readonly files: ServiceSpec['files'];
  readonly inlineFiles: InlineFile[];
};

export const mountsPerUnitMax = 100;

const isRelative = (path = '/'): boolean => !/^[/~]|^(?:[A-Za-z]:)?\\/.test(path);
const defaultFolders = { secrets: '/run/secrets', configs: '/' };
const sourceKeys = {
  secrets: '"file" and "environment"',
  configs: '"file", "environment" and "content"',
};

const countInlineBytes = ({ inlineFiles }: ServiceStorage): number =>
  inlineFiles.reduce((sum, file) => sum + ('data' in file ? file.data.length : 0), 0);

/** Derives a readable volume name that is the same on every deployment and every machine. */
function deriveVolumeName(prefix: string, identity: string): string {
  const words =
    identity
      .match(/[A-Za-z0-9]+/g)
      ?.join('-')
      .slice(-24) ?? 'root';
  return `${prefix}-${words}-${createHash('sha256').update(identity).digest('hex').slice(0, 8)}`;
}

/** Decides what each mount, secret and config of a project becomes on the servers. */
export class StorageTranslator {
  /** Anonymous volumes that no other service uses. Each replica has its own. */
  readonly privateVolumes = new Set<string>();
  readonly #project: Project;
  readonly #localFiles: LocalFiles | undefined;
  /** The mounts that each service declares itself. */
  readonly #ownMounts: ReadonlyMap<string, readonly DeclaredMount[]>;
  /** The local paths that some service mounts for writing. */
  readonly #writablePaths: ReadonlySet<string>;
  /** The services that another service names in `volumes_from`. */
  readonly #lendingServices: ReadonlySet<string>;

  constructor(project: Project) {
    const borrowed = Object.values(project.document.services).flatMap(
      service => service.volumes_from,
    );
    this.#lendingServices = new Set(borrowed.map(getReferencedService));
    this.#project = project;
    this.#localFiles = project.workspace && new LocalFiles(project.workspace);
    this.#ownMounts = new Map(
      Object.keys(project.document.services).map(name => [name, this.#listOwnMounts(name)]),
    );
    const writableBinds = [...this.#ownMounts.values()]
      .flat()
      .filter(mount => mount.type === 'bind' && !mount.read_only && isRelative(mount.source));
    this.#writablePaths = new Set(
      writableBinds.map(({ source = '', path }) => this.#resolveLocalPath(source, path)),
    );
  }

  translate(name: string, service: ComposeService): ServiceStorage {
    const storage: ServiceStorage = { mounts: [], files: [], inlineFiles: [] };
    for (const mount of this.#listMounts(name, new Set())) {
      if (mount.type === 'volume') this.#addVolume(storage, mount);
      else if (mount.type === 'bind' && isRelative(mount.source))
        this.#addLocalBind(storage, name, mount);
      else if (mount.type === 'bind') {
        const source = this.#resolveServerPath(mount.source ?? '', mount.path);
        if (source !== undefined) storage.mounts.push(toSpecMount('folder', source, mount));
      }
    }
    const references = (['secrets', 'configs'] as const).flatMap(key =>
      service[key].map(reference => [key, reference] as const),
    );
    for (const [key, reference] of references) {
      // The unit is refused anyway, and one large config can be referenced a thousand times.
      if (countInlineBytes(storage) > driverConfigMaxBytes) break;
      this.#addFile(storage, name, key, reference);
    }
    this.#checkSpreadReplicas(name, service, storage);
    return storage;
  }

  #listOwnMounts(name: string): DeclaredMount[] {
    return (getService(this.#project, name)?.volumes ?? []).map((mount, index) => {
      const path = ['services', name, 'volumes', index];
      const device = mount.type === 'volume' && this.#findLocalDevice(mount.source ?? '', path);
      return { ...mount, ...(device && { type: 'bind', source: device }), owner: name, path };
    });
  }

  /** For a named volume that only binds a relative folder, returns that folder as seen from `path`. */
  #findLocalDevice(volume: string, path: KeyPath): string | undefined {
    const { driver = 'local', driver_opts: options = {} } =
      getDefinition(this.#project.document.volumes, volume) ?? {};
    const { device, o: flags = '' } = options;
    const isLocalBind =
      driver === 'local' && flags.split(',').includes('bind') && isRelative(device);
    if (!isLocalBind) return undefined;
    const localPath = this.#resolveLocalPath(device ?? '', ['volumes', volume, 'driver_opts']);
    return `./${relative(this.#resolveLocalPath('.', path), localPath)}`;
  }

  /** Lists a service's mounts, including those that it takes over with `volumes_from`. */
  #listMounts(name: string, visited: Set<string>): DeclaredMount[] {
    if (visited.has(name)) return [];
    visited.add(name);
    const inherited = (getService(this.#project, name)?.volumes_from ?? []).flatMap(item => {
      const lender = getReferencedService(item);
      this.#checkLender(name, lender);
      const isReadOnly = item.endsWith(':ro');
      return this.#listMounts(lender, visited).map(mount =>
        isReadOnly && !mount.read_only ? { ...mount, read_only: true } : mount,
      );
    });
    const declared = [...inherited, ...(this.#ownMounts.get(name) ?? [])];
    const mounts = [...new Map(declared.map(mount => [mount.target, mount])).values()];
    // Stop early, because every service in a chain of `volumes_from` repeats the list.
    if (inherited.length === 0 || mounts.length <= mountsPerUnitMax) return mounts;
    throw createFatalError(
      'invalid',
      this.#project.report.locate(['services', name, 'volumes_from']),
      `"services.${name}" has ${mounts.length} mounts with "volumes_from": expected at most ${mountsPerUnitMax}`,
    );
  }

  #checkLender(borrower: string, lender: string): void {
    const { report } = this.#project;
    const path = ['services', borrower, 'volumes_from'];
    const problem = 'shares only the mounts in this file, not the volumes of the image';
    const service = getService(this.#project, lender);
    if (service?.volumes.length === 0 && service.volumes_from.length === 0)
      report.error(path, `${problem}; list them under "volumes" of ${lender}`);
    else report.warn(path, problem);
  }

  /** Swarm gives each node its own volume. Here, all replicas would write to the same files. */
  #checkSpreadReplicas(
    name: string,
    { deploy, scale }: ComposeService,
    { mounts }: ServiceStorage,
  ): void {
    const { dialect, report } = this.#project;
    const isSpread =
      deploy?.placement?.max_replicas_per_node !== undefined && (deploy.replicas ?? scale ?? 1) > 1;
    const shared = mounts.find(
      ({ source, isReadOnly }) => !isReadOnly && !this.privateVolumes.has(source),
    );
    if (!isSpread || shared === undefined || dialect.sharingScope === 'unit') return;
    report.error(
      ['services', name, 'deploy', 'placement', 'max_replicas_per_node'],
      `cannot apply, because all replicas share ${shared.target} on one server; remove the key, or use an anonymous volume`,
    );
  }

  #addVolume({ mounts }: ServiceStorage, mount: DeclaredMount): void {
    const { document, report } = this.#project;
    const { source, owner, target, path } = mount;
    if (source === undefined) {
      const volume = deriveVolumeName('anonymous', `${owner}:${target}`);
      if (!this.#lendingServices.has(owner)) this.privateVolumes.add(volume);
      mounts.push(toSpecMount('volume', volume, mount));
      return;
    }
    const definition = getDefinition(document.volumes, source);
    if (definition === undefined) {
      report.error(
        path,
        `refers to ${JSON.stringify(source)}, which is not in the top-level volumes`,
      );
      return;
    }
    const externalName = getExternalName(source, definition);
    if (externalName === undefined && definition.name !== undefined)
      report.warn(
        ['volumes', source, 'name'],
        'is ignored: volume names are generated per deployment',
      );
    mounts.push(toSpecMount(externalName ? 'external' : 'volume', externalName ?? source, mount));
  }

  /** A file or a read-only folder travels. A folder that a service writes to becomes a volume. */
  #addLocalBind(storage: ServiceStorage, service: string, mount: DeclaredMount): void {
    const { source = '', target, path, read_only: isReadOnly } = mount;
    const warn = (problem: string): void =>
      this.#project.report.warn(path, `mounts ${source}${problem}`);
    const content = this.#readLocal(service, source, path);
    if (content === undefined) return;
    if (content.kind === 'file') {
      const { data, mode } = content;
      if (isReadOnly) storage.inlineFiles.push({ target, data, mode });
      else
        this.#project.report.error(
          path,
          `mounts ${source} for writing, but changes to a file are lost when the instance ends; add ":ro", or mount its folder`,
        );
      return;
    }
    const entries = content.kind === 'folder' ? content.entries : [];
    const localPath = this.#resolveLocalPath(source, path);
    this.#checkOverlap(mount, localPath);
    if (!this.#writablePaths.has(localPath)) {
      storage.inlineFiles.push({ target, entries });
      if (content.kind === 'missing') warn(', which does not exist, as an empty folder');
      return;
    }
    const volume = deriveVolumeName('bind', relative(this.#project.folder, localPath));
    const volumeMount = toSpecMount('volume', volume, { ...mount, bind: undefined });
    // As with a bind mount, the user's files hide those of the image.
    storage.mounts.push({ ...volumeMount, ...(entries.length > 0 && { isNoCopy: true }) });
    if (isReadOnly) {
      warn(' as a volume on the servers, because another mount writes to it');
      return;
    }
    if (entries.length === 0) {
      warn(
        `, which ${content.kind === 'missing' ? 'does not exist' : 'is empty'}, as a volume on the servers`,
      );
      return;
    }
    storage.inlineFiles.push({ target, entries, isSeed: true });
    warn(
      ' as a volume on the servers, which starts with your files; later deploys replace only those that the service has not changed; add ":ro" if the service only reads',
    );
  }

  #checkOverlap(
    { owner, source, path, read_only: isReadOnly }: DeclaredMount,
    localPath: string,
  ): void {
    const { report } = this.#project;
    const writablePaths = [...this.#writablePaths];
    const innerPaths = writablePaths.filter(other => other.startsWith(`${localPath}/`));
    // A service that backs up `./data` would save nothing of what another writes to `./data/db`.
    const missed = isReadOnly && innerPaths.find(inner => !this.#isMountedBy(owner, inner));
    if (missed)
      report.error(
        path,
        `mounts ${source}, but would never see what is written to its folder ${relative(localPath, missed)}; mount that folder too, or move it elsewhere`,
      );
    else if (
      innerPaths.length > 0 ||
      writablePaths.some(other => localPath.startsWith(`${other}/`))
    )
      report.warn(
        path,
        `mounts ${source} separately from an overlapping mount: neither sees what is written to the other`,
      );
  }

  #isMountedBy(service: string, localPath: string): boolean {
    return (this.#ownMounts.get(service) ?? []).some(
      ({ type, source = '', path }) =>
        type === 'bind' && this.#resolveLocalPath(source, path) === localPath,
    );
  }

  #addFile(
    storage: ServiceStorage,
    service: string,
    key: 'secrets' | 'configs',
    { source, target: givenTarget = source, mode }: ComposeService['secrets'][number],
  ): void {
    const { document, report } = this.#project;
    const definition = getDefinition<FileDefinition>(document[key], source);
    if (definition === undefined) {
      const problem = `refers to ${JSON.stringify(source)}, which is not in the top-level ${key}`;
      report.error(['services', service, key], problem);
      return;
    }
    const target = posix.resolve(defaultFolders[key], givenTarget);
    const { file, environment, content } = definition;
    const path = [key, source];
    if ([file, environment, content].filter(value => value !== undefined).length !== 1) {
      if (!report.hasInvalidKey(path))
        report.error(path, `needs exactly one of ${sourceKeys[key]}`);
    } else if (isRelative(file) || file === undefined) {
      const inline = this.#readInline(service, definition, path, mode);
      const secrecy = key === 'secrets' && { isSecret: true };
      if (inline !== undefined) storage.inlineFiles.push({ target, ...inline, ...secrecy });
    } else {
      const serverPath = this.#resolveServerPath(file, [...path, 'file']);
      storage.files.push(...(serverPath === undefined ? [] : [{ source: serverPath, target }]));
      const problem = `has a mode that is ignored: ${file} keeps its own`;
      if (mode !== undefined) report.warn(['services', service, key], problem);
    }
  }

  /** Reads the content of a secret or config. Reports an error and returns undefined on failure. */
  #readInline(
    service: string,
    { file, environment = '', content }: FileDefinition,
    path: KeyPath,
    mode: number | undefined,
  ): { data: string; mode: number } | { entries: FolderEntry[] } | undefined {
    const { variables, report } = this.#project;
    if (file === undefined) {
      const text =
        content ?? variables.require(environment, report.locate([...path, 'environment']));
      return { data: Buffer.from(text).toString('base64'), mode: mode ?? 0o444 };
    }
    const local = this.#readLocal(service, file, [...path, 'file']);
    if (local?.kind === 'file') return { data: local.data, mode: mode ?? local.mode & 0o555 };
    if (local?.kind === 'folder') return { entries: local.entries };
    if (local !== undefined) report.error([...path, 'file'], `is ${file}, which does not exist`);
    return undefined;
  }

  #resolveLocalPath(source: string, path: KeyPath): string {
    return resolve(this.#project.report.locate(path).source.folder, source);
  }

  /** Reports an error and returns undefined on failure. */
  #readLocal(service: string, source: string, path: KeyPath): LocalContent | undefined {
    const { report } = this.#project;
    const content = this.#localFiles?.read(service, this.#resolveLocalPath(source, path));
    if (content === undefined) report.error(path, `refers to ${source}, but ${noWorkspaceReason}`);
    else if (content.kind !== 'failed') return content;
    else
      report.error(
        path,
        `refers to ${source}, which ${content.problem}`,
        content.isTooLarge ? 'tooLarge' : 'invalid',
      );
    return undefined;
  }

  /** Expands `~`. Reports an error and returns undefined unless the result is an absolute path. */
  #resolveServerPath(source: string, path: KeyPath): string | undefined {
    const { workspace, report, folder } = this.#project;
    const serverPath =
      workspace !== undefined && source.startsWith('~')
        ? join(workspace.homeFolder, source.slice(1))
        : source;
    const rule = absolutePathSchema.safeParse(serverPath).error?.issues[0]?.message;
    // Usually the result of `${PWD}/data`.
    if (workspace !== undefined && folder !== '/' && `${serverPath}/`.startsWith(`${folder}/`))
      report.warn(
        path,
        `refers to ${serverPath} on the servers; write a relative path to send yours`,
      );
    if (rule === undefined) return serverPath;
    report.error(path, `refers to ${source}, ${rule}: the path is resolved on the servers`);
    return undefined;
  }
}

function toSpecMount(
  kind: ServiceSpec['mounts'][number]['kind'],
  source: string,
  { target, read_only: isReadOnly, volume, bind }: Mount,
): ServiceSpec['mounts'][number] {
  const propagation = kind === 'folder' ? bind?.propagation : undefined;
  return {
    kind,
    source,
    target,
    isReadOnly,
    ...(volume?.nocopy && kind !== 'folder' && { isNoCopy: true }),
    ...(propagation && { propagation }),
  };
}

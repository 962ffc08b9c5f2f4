import { isImageAllowed, isPathNamed, namedCommand } from '../spec/allow-list.ts';
import type { ComposeDocument } from './document-keys.ts';
import type { NamedService } from './groups.ts';
import type { Refuse } from './references.ts';

/** The commands, images and mount paths that the server configuration allows. */
export type Allowance = {
  readonly commands: readonly string[];
  readonly images: readonly string[];
  readonly mounts: readonly string[];
};
/** A command, image or host path, with its location in the compose file. */
type Use = { readonly path: readonly PropertyKey[]; readonly name: string | undefined };

/**
 * Rejects commands, images and mounts that are not allowed. This only gives the user early
 * feedback: each server checks again against its own configuration and file system.
 */
export function checkAllowed(document: ComposeDocument, allow: Allowance, refuse: Refuse): void {
  const services = Object.entries(document.services);
  const refuseOthers = (
    kind: 'commands' | 'images' | 'mounts',
    uses: readonly Use[],
    isAllowed: (name: string, allowed: readonly string[]) => boolean,
  ): void => {
    const other = uses.find(({ name }) => name !== undefined && !isAllowed(name, allow[kind]));
    if (other === undefined) return;
    const known = allow[kind].slice(0, 10).join(', ') || 'none';
    const what = `is ${other.name}, which violates the rule "allowed ${kind}": the servers allow `;
    refuse(other.path, `${what}${known}`);
  };
  if (document.ServiceType === 'Process') {
    refuseOthers('commands', services.flatMap(programsOf), (name, allowed) =>
      allowed.some(one => namedCommand(name, one)),
    );
    return;
  }
  const imageOf = ([name, { image }]: NamedService): Use => ({
    ...{ path: ['services', name, 'image'], name: image },
  });
  refuseOthers('images', services.map(imageOf), isImageAllowed);
  const paths = [...services.flatMap(foldersOf), ...filesOf(document)];
  refuseOthers('mounts', paths, isPathNamed);
}

function programsOf([name, { entrypoint, command = [], healthcheck }]: NamedService): Use[] {
  const key = entrypoint === undefined ? 'command' : 'entrypoint';
  const [program] = [...(entrypoint ?? []), ...command];
  const [kind, check] = healthcheck?.test ?? [];
  return [
    { path: ['services', name, key], name: program },
    { path: ['services', name, 'healthcheck', 'test'], name: kind === 'CMD' ? check : undefined },
  ];
}

const foldersOf = ([name, { volumes }]: NamedService): Use[] =>
  volumes.flatMap(({ type, source }) =>
    type === 'bind' ? { path: ['services', name, 'volumes'], name: source } : [],
  );

const filesOf = ({ secrets, configs }: ComposeDocument): Use[] =>
  Object.entries({ secrets, configs }).flatMap(([key, files]) =>
    Object.entries(files).map(([name, { file }]) => ({ path: [key, name, 'file'], name: file })),
  );

import { isImageAllowed, isPathListed, matchesCommand } from '../spec/allow-list.ts';
import type { ComposeDocument } from './document-keys.ts';
import type { NamedService } from './groups.ts';
import type { Reject } from './references.ts';

/** The commands, images and mount paths that the server configuration allows. */
export type AllowList = {
  readonly commands: readonly string[];
  readonly images: readonly string[];
  readonly mounts: readonly string[];
};
/** A command, image or host path, with its location in the compose file. */
type Reference = { readonly path: readonly PropertyKey[]; readonly name: string | undefined };

/**
 * Rejects commands, images and mounts that are not allowed. This only gives the user early
 * feedback: each server checks again against its own configuration and file system.
 */
export function checkAllowed(document: ComposeDocument, allow: AllowList, reject: Reject): void {
  const services = Object.entries(document.services);
  const rejectDisallowed = (
    kind: 'commands' | 'images' | 'mounts',
    references: readonly Reference[],
    isAllowed: (name: string, allowed: readonly string[]) => boolean,
  ): void => {
    const disallowed = references.find(
      ({ name }) => name !== undefined && !isAllowed(name, allow[kind]),
    );
    if (disallowed === undefined) return;
    const allowedNames = allow[kind].slice(0, 10).join(', ') || 'none';
    const message = `is ${disallowed.name}, which violates the rule "allowed ${kind}": the servers allow `;
    reject(disallowed.path, `${message}${allowedNames}`);
  };
  if (document.ServiceType === 'Process') {
    rejectDisallowed('commands', services.flatMap(listPrograms), (name, allowed) =>
      allowed.some(entry => matchesCommand(name, entry)),
    );
    return;
  }
  const toImageReference = ([name, { image }]: NamedService): Reference => ({
    ...{ path: ['services', name, 'image'], name: image },
  });
  rejectDisallowed('images', services.map(toImageReference), isImageAllowed);
  const paths = [...services.flatMap(listBindMounts), ...listFiles(document)];
  rejectDisallowed('mounts', paths, isPathListed);
}

function listPrograms([
  name,
  { entrypoint, command = [], healthcheck },
]: NamedService): Reference[] {
  const key = entrypoint === undefined ? 'command' : 'entrypoint';
  const [program] = [...(entrypoint ?? []), ...command];
  const [kind, check] = healthcheck?.test ?? [];
  return [
    { path: ['services', name, key], name: program },
    { path: ['services', name, 'healthcheck', 'test'], name: kind === 'CMD' ? check : undefined },
  ];
}

const listBindMounts = ([name, { volumes }]: NamedService): Reference[] =>
  volumes.flatMap(({ type, source }) =>
    type === 'bind' ? { path: ['services', name, 'volumes'], name: source } : [],
  );

const listFiles = ({ secrets, configs }: ComposeDocument): Reference[] =>
  Object.entries({ secrets, configs }).flatMap(([key, files]) =>
    Object.entries(files).map(([name, { file }]) => ({ path: [key, name, 'file'], name: file })),
  );

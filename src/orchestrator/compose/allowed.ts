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
type NamedReference = { readonly path: readonly PropertyKey[]; readonly name: string | undefined };

/**
 * Rejects commands, images and mounts that are not allowed. This only gives the user early
 * feedback: each server checks again against its own configuration and file system.
 */
export function checkAllowed(
  document: ComposeDocument,
  allowList: AllowList,
  reject: Reject,
): void {
  const services = Object.entries(document.services);
  const rejectDisallowed = (
    kind: 'commands' | 'images' | 'mounts',
    references: readonly NamedReference[],
    isAllowed: (name: string, allowedEntries: readonly string[]) => boolean,
  ): void => {
    const disallowedReference = references.find(
      ({ name }) => name !== undefined && !isAllowed(name, allowList[kind]),
    );
    if (disallowedReference === undefined) return;
    const allowedNames = allowList[kind].slice(0, 10).join(', ') || 'none';
    const message = `is ${disallowedReference.name}, which violates the rule "allowed ${kind}": the servers allow `;
    reject(disallowedReference.path, `${message}${allowedNames}`);
  };
  if (document.ServiceType === 'Process') {
    rejectDisallowed('commands', services.flatMap(listPrograms), (name, allowedEntries) =>
      allowedEntries.some(entry => matchesCommand(name, entry)),
    );
    return;
  }
  const toImageReference = ([name, { image }]: NamedService): NamedReference => ({
    ...{ path: ['services', name, 'image'], name: image },
  });
  rejectDisallowed('images', services.map(toImageReference), isImageAllowed);
  const paths = [...services.flatMap(listBindMounts), ...listFiles(document)];
  rejectDisallowed('mounts', paths, isPathListed);
}

function listPrograms([
  name,
  { entrypoint, command = [], healthcheck },
]: NamedService): NamedReference[] {
  const key = entrypoint === undefined ? 'command' : 'entrypoint';
  const [program] = [...(entrypoint ?? []), ...command];
  const [kind, checkProgram] = healthcheck?.test ?? [];
  return [
    { path: ['services', name, key], name: program },
    {
      path: ['services', name, 'healthcheck', 'test'],
      name: kind === 'CMD' ? checkProgram : undefined,
    },
  ];
}

const listBindMounts = ([name, { volumes }]: NamedService): NamedReference[] =>
  volumes.flatMap(({ type, source }) =>
    type === 'bind' ? { path: ['services', name, 'volumes'], name: source } : [],
  );

const listFiles = ({ secrets, configs }: ComposeDocument): NamedReference[] =>
  Object.entries({ secrets, configs }).flatMap(([key, files]) =>
    Object.entries(files).map(([name, { file }]) => ({ path: [key, name, 'file'], name: file })),
  );

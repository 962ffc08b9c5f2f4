import { isImageAllowed, isPathNamed, namedCommand } from '../spec/allow-list.ts';
import type { ComposeDocument } from './document-keys.ts';
import type { NamedService } from './groups.ts';
import type { Refuse } from './references.ts';

/** What the configuration of the servers names. */
export type Allowance = {
  readonly commands: readonly string[];
  readonly images: readonly string[];
  readonly mounts: readonly string[];
};
/** A program, an image or a path that a document uses, and where it says so. */
type Use = { readonly path: readonly PropertyKey[]; readonly name: string | undefined };

/**
 * Refuses what no server would start. They look again, each at its own configuration and disk: this
 * is to tell people at once.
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
    const what = `is ${other.name}, which the rule "allowed ${kind}" refuses: the servers allow `;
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

export const identityKinds = ['server', 'gateway', 'user'] as const;
export type IdentityKind = (typeof identityKinds)[number];

/** The holder of a certificate, from its subject alternative name `gossip-raft://KIND/NAME`. */
export type Identity = { readonly kind: IdentityKind; readonly name: string };
/**
 * The identity that a certificate must have. If `name` is omitted, any name of that kind matches.
 */
export type ExpectedIdentity = { readonly kind: IdentityKind; readonly name?: string | undefined };

const uriScheme = 'gossip-raft://';

/** The identity of a certificate that is valid for every server, whatever its data directory. */
export const sharedIdentity: Identity = { kind: 'server', name: '*' };

export const isSharedIdentity = (identity: ExpectedIdentity | undefined): boolean =>
  identity?.kind === sharedIdentity.kind && identity.name === sharedIdentity.name;

export const identityUri = ({ kind, name = 'NAME' }: ExpectedIdentity): string =>
  `${uriScheme}${kind}/${name}`;

export const formatIdentity = ({ kind, name }: ExpectedIdentity): string =>
  name === undefined ? `a ${kind}` : `${kind} ${name}`;

/** Lists the subject alternative names of one type, given the string that Node.js reports. */
export const listAltNames = (
  subjectAltName: string | undefined,
  type: 'URI' | 'DNS' | 'IP Address',
): string[] =>
  // Node.js escapes commas within a name, so one name cannot pose as two.
  (subjectAltName?.split(', ') ?? [])
    .filter(entry => entry.startsWith(`${type}:`))
    .map(entry => entry.slice(type.length + 1));

/** Returns undefined unless the subject alternative names contain exactly one identity. */
export function parseIdentity(subjectAltName: string | undefined): Identity | undefined {
  const [uri, ...otherUris] = listAltNames(subjectAltName, 'URI').filter(altName =>
    altName.startsWith(uriScheme),
  );
  if (uri === undefined || otherUris.length > 0) return undefined;
  const [, kindText, name] = /^(\w+)\/([^/\s]+)$/.exec(uri.slice(uriScheme.length)) ?? [];
  const kind = identityKinds.find(candidateKind => candidateKind === kindText);
  return kind === undefined || name === undefined ? undefined : { kind, name };
}

/** Returns an error message unless `actualIdentity` is the expected identity. */
export function findIdentityError(
  actualIdentity: Identity | undefined,
  expectedIdentity: ExpectedIdentity,
): string | undefined {
  const isNameAllowed =
    expectedIdentity.name === undefined ||
    actualIdentity?.name === expectedIdentity.name ||
    isSharedIdentity(actualIdentity);
  if (actualIdentity?.kind === expectedIdentity.kind && isNameAllowed) return undefined;
  const actualLabel =
    actualIdentity === undefined ? 'no single identity' : formatIdentity(actualIdentity);
  const expectedLabel = `${formatIdentity(expectedIdentity)} (URI ${identityUri(expectedIdentity)})`;
  return `the certificate names ${actualLabel}, expected ${expectedLabel}`;
}

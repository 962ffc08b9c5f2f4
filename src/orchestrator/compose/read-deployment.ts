import { type ByteString, byteStringOf } from '../../common/codec/byte-string.ts';
import { checkedBy } from '../../common/errors/validation-message.ts';
import { sourceMaxBytes } from '../../machines/services/state.ts';
import type { Unit } from '../../machines/services/unit.ts';
import { type Allowance, checkAllowed } from './allowed.ts';
import { BadDeployment } from './bad-deployment.ts';
import { readDocument, type TextOfDeployment } from './document.ts';
import { type ComposeDocument, documentKeys } from './document-keys.ts';
import { warningsIn } from './keys.ts';
import { checkProcesses } from './processes.ts';
import { checkPorts, type PortRules } from './published.ts';
import { checkReferences, type Refuse } from './references.ts';
import { tooLarge, unitsOf } from './units.ts';

export type ReadDeployment = {
  /** The file's top-level `name`, if it has one. */
  readonly name: string | undefined;
  readonly source: ByteString;
  readonly units: readonly Unit[];
  /** One message for each key that has no effect. */
  readonly warnings: readonly string[];
};

const hint = 'Fix the compose file; docs/reference/compose.md lists every key.';
const warningsMax = 100;

export type DeploymentRules = PortRules & {
  /** If undefined, the allow list is checked only by the servers. */
  readonly allow: Allowance | undefined;
};

/** Parses and validates a compose file in YAML or JSON. Throws a BadDeployment if it is invalid. */
export function readDeployment(source: Uint8Array, rules: DeploymentRules): ReadDeployment {
  if (source.length > sourceMaxBytes) throw tooLarge('the document', sourceMaxBytes);
  const text = readDocument(textOf(source));
  const document = shaped(text);
  const refuse: Refuse = (path, problem) => {
    const what = `"${path.join('.')}" ${problem}`;
    throw new BadDeployment('wrong', `${text.placeOf(path)}${what}`, hint);
  };
  checkReferences(document, refuse);
  checkPorts(document, rules, refuse);
  if (document.ServiceType === 'Process') checkProcesses(document, refuse);
  else if (document.ServiceType !== 'Mock') checkImages(document, refuse);
  if (rules.allow !== undefined) checkAllowed(document, rules.allow, refuse);
  return {
    name: document.name,
    source: byteStringOf(source),
    units: unitsOf(document, refuse),
    warnings: [...warningsIn(document), ...unheededIn(document)].slice(0, warningsMax),
  };
}

function textOf(source: Uint8Array): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(source);
  } catch {
    throw new BadDeployment('unreadable', 'the document is not valid UTF-8', 'Save it as UTF-8.');
  }
}

function shaped({ value, placeOf }: TextOfDeployment): ComposeDocument {
  const checked = checkedBy(documentKeys, value, {
    placeOf: path => (path === '' ? 'the document' : `"${path}"`),
    noun: 'key',
  });
  if (checked.type === 'right') return checked.value;
  throw new BadDeployment('wrong', `${placeOf(checked.path)}${checked.problem}`, hint);
}

function checkImages({ services }: ComposeDocument, refuse: Refuse): void {
  const missing = Object.entries(services).find(([, { image }]) => image === undefined);
  if (missing) refuse(['services', missing[0], 'image'], 'is missing, expected an image');
}

/** Warns that `x-split` disables `depends_on`, since a service cannot wait for another server. */
const unheededIn = (document: ComposeDocument): readonly string[] =>
  document['x-split'] === undefined
    ? []
    : Object.entries(document.services).flatMap(([name, service]) =>
        Object.keys(service.depends_on).length === 0
          ? []
          : `"services.${name}.depends_on" is ignored: x-split places each service independently`,
      );

/** Returns true if the bytes parse as a document. Most truncated YAML documents also do. */
export function isWholeDocument(source: Uint8Array): boolean {
  try {
    readDocument(textOf(source));
    return true;
  } catch (error) {
    if (error instanceof BadDeployment) return false;
    throw error;
  }
}

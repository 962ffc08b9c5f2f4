import { type ByteString, toByteString } from '../../common/codec/byte-string.ts';
import { validateValue } from '../../common/errors/validation-message.ts';
import { sourceMaxBytes } from '../../machines/services/state.ts';
import type { Unit } from '../../machines/services/unit.ts';
import { type AllowList, checkAllowed } from './allowed.ts';
import { BadDeployment } from './bad-deployment.ts';
import { type ParsedDocument, readDocument } from './document.ts';
import { type ComposeDocument, composeDocumentSchema } from './document-keys.ts';
import { collectWarnings } from './keys.ts';
import { checkProcesses } from './processes.ts';
import { checkPorts, type PortRules } from './published.ts';
import { checkReferences, type Reject } from './references.ts';
import { createTooLargeError, toUnits } from './units.ts';

export type ParsedDeployment = {
  /** The file's top-level `name`, if it has one. */
  readonly name: string | undefined;
  readonly source: ByteString;
  readonly units: readonly Unit[];
  /** One message for each key that has no effect. */
  readonly warnings: readonly string[];
};

const composeFixHint = 'Fix the compose file; docs/reference/compose.md lists every key.';
const warningsMax = 100;

export type DeploymentRules = PortRules & {
  /** If undefined, the allow list is checked only by the servers. */
  readonly allow: AllowList | undefined;
};

/** Parses and validates a compose file in YAML or JSON. Throws a BadDeployment if it is invalid. */
export function readDeployment(source: Uint8Array, rules: DeploymentRules): ParsedDeployment {
  if (source.length > sourceMaxBytes) throw createTooLargeError('the document', sourceMaxBytes);
  const parsedDocument = readDocument(decodeUtf8(source));
  const document = validateDocument(parsedDocument);
  const reject: Reject = (path, problem) => {
    const message = `"${path.join('.')}" ${problem}`;
    throw new BadDeployment('wrong', `${parsedDocument.locate(path)}${message}`, composeFixHint);
  };
  checkReferences(document, reject);
  checkPorts(document, rules, reject);
  if (document.ServiceType === 'Process') checkProcesses(document, reject);
  else if (document.ServiceType !== 'Mock') checkImages(document, reject);
  if (rules.allow !== undefined) checkAllowed(document, rules.allow, reject);
  return {
    name: document.name,
    source: toByteString(source),
    units: toUnits(document, reject),
    warnings: [...collectWarnings(document), ...collectSplitWarnings(document)].slice(
      0,
      warningsMax,
    ),
  };
}

function decodeUtf8(source: Uint8Array): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(source);
  } catch {
    throw new BadDeployment('unreadable', 'the document is not valid UTF-8', 'Save it as UTF-8.');
  }
}

function validateDocument({ value, locate }: ParsedDocument): ComposeDocument {
  const validation = validateValue(composeDocumentSchema, value, {
    describePath: path => (path === '' ? 'the document' : `"${path}"`),
    noun: 'key',
  });
  if (validation.type === 'right') return validation.value;
  throw new BadDeployment(
    'wrong',
    `${locate(validation.path)}${validation.problem}`,
    composeFixHint,
  );
}

function checkImages({ services }: ComposeDocument, reject: Reject): void {
  const serviceWithoutImage = Object.entries(services).find(([, { image }]) => image === undefined);
  if (serviceWithoutImage)
    reject(['services', serviceWithoutImage[0], 'image'], 'is missing, expected an image');
}

/** Warns that `x-split` disables `depends_on`, since a service cannot wait for another server. */
const collectSplitWarnings = (document: ComposeDocument): readonly string[] =>
  document['x-split'] === undefined
    ? []
    : Object.entries(document.services).flatMap(([name, service]) =>
        Object.keys(service.depends_on).length === 0
          ? []
          : `"services.${name}.depends_on" is ignored: x-split places each service independently`,
      );

/** Whether the bytes are valid YAML or JSON. This does not rule out a truncated YAML file. */
export function isParsableDocument(source: Uint8Array): boolean {
  try {
    readDocument(decodeUtf8(source));
    return true;
  } catch (error) {
    if (error instanceof BadDeployment) return false;
    throw error;
  }
}

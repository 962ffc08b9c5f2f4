import { XMLParser, XMLValidator } from 'fast-xml-parser';
import { CredentialsError, type ListedObject, NotRetrievedError, StoreError } from './store.ts';

const transientStatuses = [408, 429];
const transientCodes = [
  'RequestTimeout',
  'SlowDown',
  'OperationAborted',
  'ConditionalRequestConflict',
  'TemporaryRedirect',
  'BadDigest',
  'IncompleteBody',
];
const credentialCodes = [
  'ExpiredToken',
  'InvalidToken',
  'TokenRefreshRequired',
  'InvalidAccessKeyId',
  'SignatureDoesNotMatch',
];
/**
 * The storage classes whose objects must be retrieved before they can be read. A listing does not
 * show the archive tiers of INTELLIGENT_TIERING, so only a read finds those.
 */
const archiveClasses = ['GLACIER', 'DEEP_ARCHIVE'];

const parser = new XMLParser({
  parseTagValue: false,
  trimValues: false,
  htmlEntities: true,
  isArray: name => name === 'Contents',
});

type Texts<Name extends string> = Readonly<Partial<Record<Name, string>>>;
type S3Document = {
  readonly Error?: Texts<'Code' | 'Message' | 'Region'>;
  readonly ListBucketResult?: Texts<'IsTruncated' | 'NextContinuationToken'> & {
    readonly Contents?: readonly Texts<'Key' | 'Size' | 'StorageClass'>[];
  };
};

/**
 * Returns the body of a successful response, or undefined if `mayBeAbsent` and the object does not
 * exist. Otherwise throws a StoreError whose message begins with `refusal`.
 */
export function readResponse(
  { ok, status, headers }: Response,
  body: Buffer,
  { refusal, mayBeAbsent }: { readonly refusal: string; readonly mayBeAbsent: boolean },
): Buffer | undefined {
  // A store that has already sent the status 200 reports a failure in the body.
  if (ok && findRootName(body) !== 'Error') return body;
  const {
    Code = `HTTP ${status}`,
    Message = 'not an S3 response',
    Region,
  } = parseXml(body).Error ?? {};
  if (Code === 'NoSuchKey' && mayBeAbsent) return undefined;
  const problem = `${refusal} with ${Code} (${Message})`;
  if (credentialCodes.includes(Code))
    throw new CredentialsError(`${problem}; renew or correct the credentials`);
  if (Code === 'InvalidObjectState')
    throw new NotRetrievedError(
      `${problem}; retrieve the object from its archive class or tier first`,
    );
  const isTransient =
    ok || status >= 500 || transientStatuses.includes(status) || transientCodes.includes(Code);
  // For up to a day, the endpoints of other regions redirect the requests for a new bucket.
  const region = Region ?? (!ok && status < 400 ? headers.get('x-amz-bucket-region') : null);
  if (region) throw new StoreError(`${problem}; set AWS_REGION to ${region}`, isTransient);
  const advice = isTransient ? '' : '; check the bucket, its permissions and the AWS_* variables';
  throw new StoreError(problem + advice, isTransient);
}

/** Parses a page of ListObjectsV2. An incomplete page would pass for a backup that ends earlier. */
export function parseListing(
  body: Buffer,
  subject: string,
): { objects: ListedObject[]; token: string | undefined } {
  const rootName = findRootName(body);
  if (rootName === undefined ? /^\s*[^<\s]/.test(body.toString()) : rootName !== 'ListBucketResult')
    throw new StoreError(`${subject} is not an S3 bucket; check AWS_ENDPOINT_URL`, false);
  const fail = (problem: string, isTransient = true): never => {
    throw new StoreError(`the listing of ${subject} is incomplete: ${problem}`, isTransient);
  };
  const page = parseXml(body).ListBucketResult ?? fail('its XML is malformed');
  const token = page.NextContinuationToken || undefined;
  if (page.IsTruncated?.trim() === 'true' && token === undefined)
    fail(
      'it is truncated, but has no continuation token; the store must support ListObjectsV2',
      false,
    );
  const objects = (page.Contents ?? []).map(({ Key, Size, StorageClass = '' }) => ({
    key: Key ?? fail('an object has no key'),
    sizeBytes: Number(Size),
    ...(archiveClasses.includes(StorageClass) && { archiveClass: StorageClass }),
  }));
  return { objects, token };
}

const findRootName = (body: Buffer): string | undefined =>
  /^\s*(?:<[?!][^>]*>\s*)*<([\w:]+)[\s/>]/.exec(body.toString('utf8', 0, 4096))?.[1];

function parseXml(body: Buffer): S3Document {
  const text = body.toString().trim();
  try {
    // The parser alone accepts a document that ends early.
    return XMLValidator.validate(text) === true ? parser.parse(text) : {};
  } catch {
    return {};
  }
}

import { createRequire } from 'node:module';
import { StoreError } from './store.ts';

export type Credentials = {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
};
export type CredentialProvider = () => Promise<Credentials>;

const providerPackage = '@aws-sdk/credential-provider-node';
const advice = 'set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY';

/**
 * Uses the keys in the environment. Without any, it asks AWS's provider, which finds profiles and
 * roles through `process.env` and renews their credentials before they expire.
 */
export function createCredentialProvider(
  target: string,
  readVariable: (name: string) => string | undefined,
  region: string,
): CredentialProvider {
  const accessKeyId = readVariable('AWS_ACCESS_KEY_ID');
  const secretAccessKey = readVariable('AWS_SECRET_ACCESS_KEY');
  const sessionToken = readVariable('AWS_SESSION_TOKEN') ?? '';
  if (accessKeyId && secretAccessKey)
    return async () => ({ accessKeyId, secretAccessKey, sessionToken });
  if (accessKeyId || secretAccessKey)
    throw new StoreError(`${target} needs credentials; ${advice}, not only one of them`, false);
  const provider = loadProvider(target, region);
  let hasWorked = false;
  return async () => {
    const credentials = await provider().catch((error: Error) => {
      const message = `${target} needs credentials (${error.message}); ${advice}, or check AWS_PROFILE or the role`;
      throw new StoreError(message, hasWorked, error);
    });
    hasWorked = true;
    return credentials;
  };
}

function loadProvider(target: string, region: string): CredentialProvider {
  try {
    const { defaultProvider } = createRequire(import.meta.url)(providerPackage);
    return defaultProvider({ ignoreCache: true, parentClientConfig: { region } });
  } catch (error) {
    if (!(error as NodeJS.ErrnoException).code?.endsWith('MODULE_NOT_FOUND')) throw error;
    throw new StoreError(
      `${target} needs credentials; ${advice}. Profiles and roles need a package that is not ` +
        `installed here: npm install ${providerPackage}`,
      false,
      error,
    );
  }
}

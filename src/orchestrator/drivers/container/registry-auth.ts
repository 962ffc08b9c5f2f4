import { readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { z } from 'zod';
import { requireText } from '../../../common/platform/decode-text.ts';
import { dockerHub, normalizeRegistry, parseImageName } from '../../spec/image-name.ts';
import { runCommand } from './run-command.ts';

/*
 * Finds the credentials that `docker login` or `podman login` saved for the server's user. The
 * Docker daemon has none of its own: its client sends them with every pull.
 */

/** The name under which `docker login` saves the credentials for Docker Hub. */
const dockerHubAddress = 'https://index.docker.io/v1/';

/** The content of the `X-Registry-Auth` header. */
type AuthConfig = Partial<
  Record<'username' | 'password' | 'identitytoken' | 'serveraddress', string>
>;

const authFileSchema = z.object({
  auths: z
    .record(
      z.string(),
      z.object({ auth: z.string().optional(), identitytoken: z.string().optional() }),
    )
    .nullish(),
  credHelpers: z.record(z.string(), z.string()).nullish(),
  credsStore: z.string().optional(),
});
type AuthFile = z.output<typeof authFileSchema>;
const helperOutputSchema = z.object({ Username: z.string(), Secret: z.string() });

/** Returns the credentials for an image, or undefined to pull anonymously. */
export async function findRegistryAuth(
  image: string,
  environment: NodeJS.ProcessEnv,
): Promise<AuthConfig | undefined> {
  const { repository } = parseImageName(image);
  const [registry = ''] = repository.split('/');
  const serveraddress = registry === dockerHub ? dockerHubAddress : registry;
  for (const path of listAuthFiles(environment)) {
    const file = readAuthFile(path);
    const helper = file.credHelpers?.[registry] ?? file.credHelpers?.[serveraddress];
    const store = helper ?? file.credsStore;
    const stored = store ? await queryHelper(store, serveraddress) : undefined;
    const credentials = stored ?? findInFile(file, repository);
    if (credentials !== undefined) return { ...credentials, serveraddress };
  }
  return undefined;
}

/** Lists the files in Podman's order of precedence, which ends with Docker's file. */
function listAuthFiles(environment: NodeJS.ProcessEnv): string[] {
  const { REGISTRY_AUTH_FILE, XDG_RUNTIME_DIR, XDG_CONFIG_HOME, DOCKER_CONFIG, HOME } = environment;
  const home = HOME || homedir();
  const runtimeFile = XDG_RUNTIME_DIR
    ? join(XDG_RUNTIME_DIR, 'containers', 'auth.json')
    : `/run/containers/${process.getuid?.()}/auth.json`;
  return [
    REGISTRY_AUTH_FILE || runtimeFile,
    join(XDG_CONFIG_HOME || join(home, '.config'), 'containers', 'auth.json'),
    join(DOCKER_CONFIG || join(home, '.docker'), 'config.json'),
  ];
}

function readAuthFile(path: string): AuthFile {
  try {
    const text = requireText(readFileSync(path), path);
    return authFileSchema.parse(JSON.parse(text.trim() || '{}'));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ENOTDIR' || code === 'EACCES') return {};
    // Leave out the parser's message, which quotes the file.
    const reason = code ?? 'it is not a valid JSON credentials file';
    throw new Error(`cannot read ${path}: ${reason}; repair or remove it, and log in again`);
  }
}

/** Keys are hosts, URLs or (for Podman) namespaces. The most specific one applies. */
function findInFile({ auths }: AuthFile, repository: string): AuthConfig | undefined {
  const [entry] = Object.entries(auths ?? {})
    .map(([key, value]) => ({
      scope: normalizeRegistry(key.replace(/^https?:\/\/([^/]*).*$/, '$1')),
      ...value,
    }))
    .filter(({ scope }) => `${repository}/`.startsWith(`${scope}/`))
    .filter(({ auth, identitytoken }) => auth || identitytoken)
    .sort((a, b) => b.scope.length - a.scope.length);
  if (entry === undefined) return undefined;
  if (entry.identitytoken) return { identitytoken: entry.identitytoken };
  const [username = '', ...password] = Buffer.from(entry.auth ?? '', 'base64')
    .toString()
    .split(':');
  return { username, password: password.join(':') };
}

async function queryHelper(name: string, address: string): Promise<AuthConfig | undefined> {
  const program = `docker-credential-${name}`;
  let output: string;
  try {
    output = await runCommand([program, 'get'], { input: address });
  } catch (error) {
    const { stdout = '' } = ((error as Error).cause ?? {}) as { stdout?: string };
    if (stdout.includes('credentials not found')) return undefined;
    throw error;
  }
  try {
    const { Username, Secret } = helperOutputSchema.parse(JSON.parse(output));
    if (Secret === '') return undefined;
    return Username === '<token>'
      ? { identitytoken: Secret }
      : { username: Username, password: Secret };
  } catch {
    throw new Error(`${program} did not print credentials as JSON`);
  }
}

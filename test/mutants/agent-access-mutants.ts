import { inFile, type Mutant, withFocus } from './mutant.ts';

const guard = 'orchestrator/proxy/agent-guard.ts';
const request = 'orchestrator/proxy/agent-request.ts';
const tokenLine = 'gateway/services/token-line.ts';

const mutant = (name: string, file: string, from: string, to: string): Mutant =>
  withFocus('agentAccess')(`agent and CLI: ${name}`, inFile(file, from, to));

/** Mutants of the access checks in the agent, the deployment port and the CLI. */
export const agentAccessMutants: readonly Mutant[] = [
  mutant(
    'any certificate opens a tunnel',
    guard,
    "peer?.identity?.kind === 'server'",
    'peer !== undefined',
  ),
  mutant(
    'tunnels open before revocations are known',
    guard,
    ' && this.#revokedSerials !== undefined',
    '',
  ),
  mutant('a tunnel outlives its certificate', guard, 'this.#acceptor.recheck()', ''),
  mutant('the shared token works under require', guard, "mode === 'require'", "mode === ''"),
  mutant(
    'shared-token streams survive require',
    guard,
    'this.#sharedTokenSockets.add(socket);',
    '',
  ),
  mutant('any token reads logs', guard, 'await this.#authorize(token)', 'undefined'),
  mutant('a log stream outlives its token', guard, 'response.destroy()', 'undefined'),
  mutant("a user's token is accepted in plaintext", guard, '?.isTls !== true', ' === undefined'),
  mutant(
    "a user's token is sent in plaintext",
    request,
    'usesTls ? (userToken',
    'true ? (userToken',
  ),
  mutant('any server may answer for an agent', request, "'server', name }", "'server' }"),
  mutant('gatewayToken deploys under require', tokenLine, "mode !== 'require'", 'true'),
  mutant('a public deployment port needs no token', tokenLine, ' && isLoopback(host)', ''),
  mutant('a remote deployment needs no TLS', tokenLine, 'return isConfidential', 'return true'),
  mutant(
    'a deployment is parsed for any token',
    'gateway/services/tcp-listener.ts',
    'await authorize(submission.userToken);',
    '',
  ),
  mutant(
    'child processes inherit the token',
    'cli/support/environment-token.ts',
    'delete process.env[tokenEnvVariable];',
    '',
  ),
  mutant(
    'a restore drops authentication',
    'cli/backup/restored-access.ts',
    "security?.mode === 'require'",
    "security?.mode !== 'off'",
  ),
];

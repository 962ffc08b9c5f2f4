import { inFile, type Mutant, withFocus } from './mutant.ts';

const guard = 'orchestrator/proxy/agent-guard.ts';
const request = 'orchestrator/proxy/agent-request.ts';
const tokenLine = 'gateway/services/token-line.ts';
const operations = 'machines/services/access-operations.ts';
const execServer = 'orchestrator/exec/exec-server.ts';
const listenCheck = 'security/listen-check.ts';
const allowLists = 'server/rpc/services/allow-lists.ts';

const mutant = (name: string, file: string, from: string, to: string): Mutant =>
  withFocus('agentAccess')(`agent and CLI: ${name}`, inFile(file, from, to));

/** Mutants of the access checks in the agent, the deployment port and the CLI. */
export const agentAccessMutants: readonly Mutant[] = [
  mutant(
    'any certificate opens a tunnel',
    guard,
    "identity?.kind === 'server' &&",
    'peer !== undefined ||',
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
  mutant('any token reads logs', guard, 'await this.#authorize(token, authorize)', 'undefined'),
  mutant('a log stream outlives its token', guard, 'response.destroy()', 'undefined'),
  mutant("a user's token is accepted in plaintext", guard, '?.isTls !== true', ' === undefined'),
  mutant(
    "a user's token is sent in plaintext",
    request,
    'usesTls ? (userToken',
    'true ? (userToken',
  ),
  mutant(
    'exec needs only the right to read logs',
    guard,
    'this.#security.authorizeExec',
    'this.#security.authorizeLogs',
  ),
  mutant(
    'exec needs only the right to deploy',
    operations,
    'needs.execInServices',
    'needs.deployServices',
  ),
  mutant('exec is not audited', operations, 'isAudited: true', 'isAudited: false'),
  mutant(
    'exec records any deployment',
    operations,
    'instance?.deployment !== deployment',
    'instance === undefined',
  ),
  mutant(
    'exec is submitted without the token',
    execServer,
    'this.#submitAs(token,',
    'this.#submitAs(undefined,',
  ),
  mutant(
    'exec runs although its entry fails',
    execServer,
    '...record });',
    '...record }).catch(() => undefined);',
  ),
  mutant(
    'exec is granted below its feature level',
    'machines/auth/grant.ts',
    'return featureLevels.serviceExec',
    'return 0',
  ),
  mutant(
    'an allow list of one server refuses for all',
    allowLists,
    'a.length - b.length',
    'b.length - a.length',
  ),
  mutant(
    'an allow list does not prevent a restart that stops a service for good',
    allowLists,
    'return selectUnits(deployments.get(operation.name)?.plan, operation.service);',
    'return undefined;',
  ),
  mutant(
    'an allow list that is unknown refuses',
    allowLists,
    'allow === undefined ? [] : listRefusals({ driver, spec, publishes }, allow)',
    'listRefusals({ driver, spec, publishes }, allow ?? {})',
  ),
  mutant(
    'an allow list keeps a deleted setting',
    'orchestrator/daemon/live-allow-list.ts',
    'Reflect.deleteProperty(this.#allow, setting)',
    'void setting',
  ),
  mutant('any server may answer for an agent', request, "'server', name }", "'server' }"),
  mutant('listener: any address passes', listenCheck, '!isLoopback(address)', 'false'),
  mutant(
    'listener: only the first address of a name counts',
    listenCheck,
    'addresses.find(',
    'addresses.slice(0, 1).find(',
  ),
  mutant('listener: an empty host is not checked', listenCheck, " || '::'", " || '::1'"),
  mutant(
    'listener: a closed socket belongs to root',
    'common/platform/socket-owner.ts',
    "inode !== '0'",
    'true',
  ),
  mutant(
    'listener: the failure branch may deploy',
    'security/owner-check.ts',
    'transaction.failure.some(isServiceOperation)',
    'false',
  ),
  mutant(
    'listener: any security section lifts the owner check',
    'security/owner-check.ts',
    "mode === 'off' || mode === 'require'",
    'mode !== undefined',
  ),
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

import { formatGrant } from '../../machines/auth/grant.ts';
import type { GatewayRequest } from '../../sdk/session/gateway-pool.ts';
import type { Gateway } from '../support/gateway.ts';
import { urlPath, withQuery } from '../support/url-path.ts';
import type { AuthBackend, AuthChange } from './auth-backend.ts';

/** Users, roles and tokens, reached through the HTTP API. */
export function createGatewayAuth(gateway: Gateway): AuthBackend {
  const readList = async <Item>(path: string, field: string): Promise<readonly Item[]> =>
    (await gateway.read<Record<string, readonly Item[]>>(path, field))[field] ?? [];
  return {
    async commit(change) {
      const [method, path, body] = toRequest(change);
      const bodyField = body && { body: JSON.stringify(body) };
      await gateway.write({ method, path, ...bodyField, expects: 'leader' });
    },
    createToken: request =>
      gateway.write(
        {
          method: 'POST',
          path: '/v1/auth/tokens',
          body: JSON.stringify(request),
          expects: 'token',
        },
        { isRepeatable: false },
      ),
    listUsers: () => readList('/v1/auth/users', 'users'),
    listRoles: () => readList('/v1/auth/roles', 'roles'),
    listTokens: user => readList(withQuery('/v1/auth/tokens', { user }), 'tokens'),
    listCertificates: () => gateway.read('/v1/auth/certificates', 'in_use'),
    revokeCertificate: (certificate, force) =>
      gateway.write(
        {
          method: 'POST',
          path: '/v1/auth/certificates/revoke',
          body: JSON.stringify({ certificate, force }),
          expects: 'serial',
        },
        { isRepeatable: true },
      ),
    getCaller: () => gateway.read('/v1/auth/whoami', 'grants'),
    listAuditRecords: after => readList(withQuery('/v1/auth/audit', { after }), 'records'),
  };
}

function toRequest(change: AuthChange): [GatewayRequest['method'], path: string, body?: object] {
  switch (change.op) {
    case 'auth.addUser':
      return ['POST', '/v1/auth/users', { name: change.name, roles: change.roles }];
    case 'auth.changeUser':
      return ['PATCH', userPath(change.name), { add: change.add, remove: change.remove }];
    case 'auth.removeUser':
      return ['DELETE', userPath(change.name)];
    case 'auth.putRole':
      return ['PUT', rolePath(change.name), { grants: change.grants.map(formatGrant) }];
    case 'auth.changeRole': {
      const body = { add: change.add.map(formatGrant), remove: change.remove.map(formatGrant) };
      return ['PATCH', rolePath(change.name), body];
    }
    case 'auth.removeRole':
      return ['DELETE', rolePath(change.name)];
    case 'auth.revokeToken':
      return ['DELETE', urlPath`/v1/auth/tokens/${change.id}`];
  }
}

const userPath = (name: string): string => urlPath`/v1/auth/users/${name}`;
const rolePath = (name: string): string => urlPath`/v1/auth/roles/${name}`;

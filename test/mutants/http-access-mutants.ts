import { inFile, type Mutant, withFocus } from './mutant.ts';

const gatewayMutant = withFocus('gateway');

/** Mutants that remove an access check from the gateway. */
export const httpAccessMutants: readonly Mutant[] = [
  gatewayMutant(
    'HTTP access: a missing token is accepted in mode require',
    inFile(
      'gateway/http/access.ts',
      "if (context.securityMode !== 'require') return context;",
      'return context;',
    ),
  ),
  gatewayMutant(
    'HTTP access: a token is accepted over plaintext',
    inFile('gateway/http/access.ts', '!isHttps(ctx)', 'false'),
  ),
  gatewayMutant(
    'HTTP access: a failed permission check lets the request through',
    inFile(
      'gateway/http/access.ts',
      'client.hasUser || isAccessError(error)',
      'isAccessError(error)',
    ),
  ),
  gatewayMutant(
    'HTTP access: metrics and the cluster view need no grant',
    inFile('gateway/http/access.ts', "  'cluster:monitor': 'monitor',\n", ''),
  ),
  gatewayMutant(
    'HTTP access: any well-formed token counts as authenticated',
    inFile('gateway/http/access.ts', "  authenticated: 'authenticated',\n", ''),
  ),
  gatewayMutant(
    'HTTP access: callers without a token act as the gateway',
    inFile('gateway/run-gateway.ts', 'client: client.withToken(undefined),', 'client,'),
  ),
  gatewayMutant(
    'HTTP access: watches are shared between tokens',
    inFile('gateway/watch/watch-hub.ts', '[caller.token, ', '['),
  ),
  gatewayMutant(
    'HTTP access: a stream starts without a permission check',
    inFile(
      'gateway/http/sse.ts',
      'await confirmAccess(context, caller => runAccessProbe(caller, probe, deadlineMs));',
      '',
    ),
  ),
  gatewayMutant(
    'HTTP access: jobs are claimed without the token',
    inFile(
      'gateway/jobs/worker-routes.ts',
      '{ waitMs, signal, client, settleFollows }',
      '{ waitMs, signal, client: client.withToken(undefined), settleFollows }',
    ),
  ),
  gatewayMutant(
    'HTTP access: the route list is public',
    inFile('gateway/app.ts', 'identifyCaller(ctx as never, context);', ''),
  ),
];

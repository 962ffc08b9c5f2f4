import * as pLimit from 'p-limit';
import * as problem from '../api/core/problem.ts';
import * as clusterError from '../common/errors/cluster-error.ts';
import * as invalidArgument from '../common/errors/invalid-argument.ts';
import * as keyValueError from '../common/errors/key-value-error.ts';
import * as startupError from '../common/errors/startup-error.ts';
import * as clientClosedError from './session/client-closed-error.ts';

/**
 * The modules that the CommonJS build of `grpc.ts` receives instead of containing a copy: the public
 * error classes, so that `instanceof` holds, and packages that exist only as ES modules.
 */
export const sharedModules: Readonly<Record<string, object>> = {
  'p-limit': pLimit,
  'src/api/core/problem.ts': problem,
  'src/common/errors/cluster-error.ts': clusterError,
  'src/common/errors/invalid-argument.ts': invalidArgument,
  'src/common/errors/key-value-error.ts': keyValueError,
  'src/common/errors/startup-error.ts': startupError,
  'src/sdk/session/client-closed-error.ts': clientClosedError,
};

/**
 * `gossip-raft/preload`: loads the gRPC client at startup instead of on first use.
 *
 * Where `require()` cannot load ES modules, as in Jest or Node.js 22.0 to 22.11, the conditions in
 * package.json select the entry points in this directory, which import this file.
 */

import * as grpc from '../grpc.ts';
import { provideGrpc } from '../load-grpc.ts';

provideGrpc(grpc);

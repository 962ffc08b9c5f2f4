import { disableDebuggerSignal, surviveHangUp } from '../../common/platform/signals.ts';
import { runRelay } from './relay.ts';
import { relayMountPath, relaySocketName } from './relay-protocol.ts';

/* The program of a relay container. It is bundled into dist/relay.js. */

disableDebuggerSignal();
surviveHangUp();

// The first process of a container ignores signals for which it has no handler.
process.once('SIGTERM', () => process.exit(0));
runRelay(`${relayMountPath}/${relaySocketName}`).catch(() => process.exit(1));

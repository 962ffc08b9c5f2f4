import { closeSync, constants, openSync } from 'node:fs';
import { isatty } from 'node:tty';

/*
 * Signal handling for the product's own programs. Library code must not call these functions,
 * because the signals of an embedding application belong to that application.
 */

/** A shell can pass SIGHUP on before the terminal is gone, so the check repeats for 2 s. */
const terminalCheckIntervalMs = 100;
const terminalChecksMax = 20;

/** Keeps SIGUSR1 from opening the Node.js debugger, which needs no credentials. */
export function disableDebuggerSignal(): void {
  process.on('SIGUSR1', () => reportIgnored('SIGUSR1'));
}

/**
 * Ignores SIGHUP, which log rotation and reload scripts send, unless the terminal of this process
 * has closed. In that case the process gets SIGTERM.
 */
export function surviveHangUp(): void {
  if (process.platform === 'win32') {
    // There, SIGHUP always means that the console has closed, and sending SIGTERM would kill.
    process.on('SIGHUP', () => process.emit('SIGTERM', 'SIGTERM'));
    return;
  }
  // `nohup` keeps the controlling terminal, but redirects the standard streams.
  const runsInTerminal = [0, 1, 2].some(fd => isatty(fd)) && hasControllingTerminal();
  const check = (checksLeft: number): void => {
    if (runsInTerminal && !hasControllingTerminal()) process.kill(process.pid, 'SIGTERM');
    else if (checksLeft === 0) reportIgnored('SIGHUP');
    else setTimeout(check, terminalCheckIntervalMs, checksLeft - 1).unref();
  };
  process.on('SIGHUP', () => check(runsInTerminal ? terminalChecksMax : 0));
}

function hasControllingTerminal(): boolean {
  try {
    closeSync(openSync('/dev/tty', constants.O_RDONLY | constants.O_NONBLOCK));
    return true;
  } catch (error) {
    // A lack of file descriptors says nothing about the terminal.
    const { code } = error as NodeJS.ErrnoException;
    return code === 'EMFILE' || code === 'ENFILE';
  }
}

function reportIgnored(signal: NodeJS.Signals): void {
  process.stderr.write(`process ${process.pid} ignored ${signal}; send SIGTERM to stop it\n`);
}

import { inFile, type Mutant, machineMutant, mutant } from './mutant.ts';

const frame = 'machines/runtime/replicated-state.ts';
const sessions = 'machines/runtime/sessions.ts';
const records = 'machines/runtime/snapshot-records.ts';
const raised = 'machines/runtime/restored-state.ts';

/** Requests that count twice or not at all, and states that come back as others. */
export const frameMutants: readonly Mutant[] = [
  machineMutant(
    'answers are forgotten before the client says that it needs them no more',
    inFile(
      sessions,
      'Math.max(session.floor, ackedBelow);',
      'Math.max(session.floor, ackedBelow + 1);',
    ),
  ),
  machineMutant(
    'what a client needs no more it may ask for again',
    inFile(
      sessions,
      'session.floor = Math.max(session.floor, ackedBelow);',
      'session.floor = ackedBelow;',
    ),
  ),
  machineMutant(
    'a request that was forgotten takes effect again',
    inFile(sessions, 'session === undefined || sequence < session.floor', 'session === undefined'),
  ),
  machineMutant(
    'who has no session writes all the same',
    inFile(
      sessions,
      "return { type: 'sessionExpired' };",
      "if (session) return { type: 'sessionExpired' };",
    ),
    inFile(
      sessions,
      'return session.answers.get(sequence)?.result;',
      'return session?.answers.get(sequence)?.result;',
    ),
  ),
  machineMutant(
    'a snapshot forgets what clients need no more',
    inFile(sessions, 'openSession(sessions, id, floor);', 'openSession(sessions, id);'),
  ),
  machineMutant(
    'what could not be done is remembered under its idempotency key',
    inFile(
      frame,
      "  if (result.type === 'aborted') return result;\n  keep(state, draft);\n",
      "  if (result.type !== 'aborted') keep(state, draft);\n",
    ),
  ),
  machineMutant(
    'an answer out of the idempotency keys counts as an effect',
    inFile(
      frame,
      "hadEffect: use === undefined && result.type !== 'aborted'",
      "hadEffect: result.type !== 'aborted'",
    ),
  ),
  machineMutant(
    'all requests of an entry see what was there before it',
    inFile(
      frame,
      '  const session = useSession(state.sessions, id);\n',
      '  const session = useSession(state.sessions, id);\n  const { states } = state;\n',
    ),
    inFile(
      frame,
      '    return { session: id, sequence: item.sequence, result, hadEffect };',
      '    if (place + 1 < items.length) state.states = states;\n' +
        '    return { session: id, sequence: item.sequence, result, hadEffect };',
    ),
  ),
  machineMutant(
    'a restored cluster gives out tokens of the old one',
    inFile(raised, 'token: Math.max(state.token, floor),', 'token: state.token,'),
  ),
  machineMutant(
    'a restored cluster counts its revisions on from the backup',
    inFile(
      'machines/kv/machine.ts',
      'Math.max(newestRevision(state), floor)',
      'Math.max(newestRevision(state), 0 * floor)',
    ),
  ),
  machineMutant(
    'sessions of the old cluster live on in the restored one',
    inFile(raised, '    sessions: createSessions(state.limits.sessions),\n', ''),
  ),
  machineMutant(
    'a snapshot forgets since when idempotency keys were forgotten',
    inFile(
      records,
      '...empty.idempotency, maxBytes, forgottenAtMs, uses }',
      '...empty.idempotency, maxBytes, uses }',
    ),
  ),
  mutant(
    'a snapshot forgets how much room idempotency keys have',
    inFile(
      records,
      '...empty.idempotency, maxBytes, forgottenAtMs, uses }',
      '...empty.idempotency, forgottenAtMs, uses }',
    ),
  ),
  mutant(
    'a snapshot forgets the level',
    inFile(
      records,
      '...{ appliedIndex, level, clock, token, sessions },',
      '...{ appliedIndex, clock, token, sessions },',
    ),
  ),
];

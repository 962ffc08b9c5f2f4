import { render } from 'preact';
import { App } from './app.tsx';

const root = document.body.appendChild(document.createElement('div'));
render(<App />, root);

// The back/forward cache keeps a page as it is, and its user may sign out before it returns.
addEventListener('pagehide', () => render(null, root));
addEventListener('pageshow', ({ persisted }) => {
  if (persisted) location.reload();
});

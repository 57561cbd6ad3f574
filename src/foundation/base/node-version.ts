/** The message for a Node that is too old. The npm package `node` gives npx and npm scripts a newer one. */
export function nodeTooOldMessage(version: string): string {
  return (
    `Node 26 or newer is needed, and this is Node ${version}\n` +
    'Upgrade Node, or give this project its own for npx and npm scripts: npm install --save-dev node@26\n' +
    'That one runs a file with: npx node FILE'
  )
}

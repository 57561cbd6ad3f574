/** Declares `deploy` and `install`. */
import type { Command } from 'commander'
import type { DeployOptions, InstallOptions } from '../commands/deploy.ts'
import { collect, collectList, durationIn } from '../options.ts'

export function addDeploy(program: Command): void {
  changingNodes(
    program
      .command('deploy')
      .description('install or change the cluster of rookery init on its machines, over ssh')
      .option('--dir <folder>', "the cluster's folder", 'rookery-cluster'),
  )
    .option('--skip <host>', 'leave out a machine that is down; repeatable', collectList)
    .option('--ssh-user <name>', 'the user to log in as (default: as ssh is configured)')
    .option('--ssh-config <file>', 'a configuration file for ssh, in place of ~/.ssh/config')
    .option('--no-probe', 'keep a changed node without making it lead a write and a read')
    .option('-y, --yes', 'skip the confirmation; required without a terminal')
    .action(async (options: DeployOptions) => (await import('../commands/deploy.ts')).deploy(options))
  changingNodes(
    program
      .command('install')
      .description('install or change the node on this machine, as deploy does on each; for Ansible and the like')
      .argument('<folder>', "this machine's folder from rookery init")
      .option('--settings <file>', 'the cluster.properties with the settings for all nodes'),
  ).action(async (directory: string, options: InstallOptions) =>
    (await import('../commands/deploy.ts')).install(directory, options),
  )
}

function changingNodes(command: Command): Command {
  return command
    .option(
      '--archive <file>',
      "an archive of npm run package, one for each architecture (default: this program's code)",
      collect,
    )
    .option('--drop-edits', 'overwrite files that were edited on a machine')
    .option('--allow-deletion', 'deploy an older or incomplete folder although it deletes records')
    .option('--allow-lock-out', 'deploy a CA or a password although it locks out applications or nodes')
    .option(
      '--wait <seconds>',
      'the longest wait for one node to be spared, or to get in sync',
      durationIn('seconds', 1, 6),
      600,
    )
    .option('--dry-run', 'only check, and show the plan')
}

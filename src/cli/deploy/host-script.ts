/**
 * The shell functions that run on a host, as root. They need only a POSIX shell, systemd and the base tools of any
 * distribution. A call sets the variables that a function's comment names, and `token`, which identifies the run.
 *
 * A line of the output is `@NAME BASE64` for a result, or `>TEXT` for progress. Other lines, such as those of a login
 * script, mean nothing. A function that fails exits with 1, and says why on the standard error.
 */
import { nodeHome, startArguments, unitPath } from '../init/unit.ts'
import type { Release } from './archive.ts'

const root = '/opt/rookery'

export function programOf({ name }: Release): string {
  return `${root}/versions/${name}/bin/rookery`
}

/** Holds the unpacked archive until the plan is accepted. */
export function incomingOf(token: string): string {
  return `/opt/.rookery-incoming-${token}`
}

const basics = String.raw`
set -eu
# A step must end by itself when the connection dies.
trap '' HUP PIPE
umask 077
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
cd /
# A login script may have left its line unfinished.
echo
home=${nodeHome} unit_path=${unitPath} root=${root} link=/usr/local/bin/rookery
run_lock=/run/rookery-deploy.lock step_lock=/run/rookery-deploy-step.lock

say() { printf '>%s\n' "$1" 2>/dev/null || true; }
fail() { printf '%s\n' "$@" >&2 || true; exit 1; }
# usage: result NAME COMMAND...
result() { printf '@%s ' "$1"; shift; { "$@" 2>/dev/null || true; } | base64 | tr -d '\n'; echo; }
property() { systemctl show --property "$1" rookery | cut -d = -f 2-; }
seconds() { cut -d . -f 1 /proc/uptime; }
certificates_of() { sed -n '/BEGIN CERTIFICATE/,/END CERTIFICATE/p' "$1"; }
# usage: put FILE OWNER MODE <CONTENT
put() { rm -f "$1.new"; cat >"$1.new"; chown "$2" "$1.new"; chmod "$3" "$1.new"; sync "$1.new"; mv -f "$1.new" "$1"; sync "$(dirname "$1")"; }
# Needs program, health_host and health_port. Sets report.
health() { report=$("$program" health --host "$health_host" --http-port "$health_port" --json "$@" 2>/dev/null); }
reports() { case $report in *"$1"*) ;; *) return 1 ;; esac; }
problems() { printf %s "$report" | sed -e 's/.*"problems":\["\{0,1\}//' -e 's/"\{0,1\}\],"warnings".*//' -e 's/","/; /g'; }
recent_log() { journalctl --quiet --unit rookery --lines 20 --output cat | cut -c 1-500; }
`

const locks = String.raw`
# Holds the lock of the run until its heartbeats on the standard input end. Needs incoming and owner.
hold() {
  exec 9>>$run_lock 8>>$step_lock
  flock -w 2 9 || { result busy sed 1d $run_lock; exit 1; }
  printf '%s\n%s\n' "$token" "$owner" >$run_lock
  flock -n 8 || { say 'waiting for the step of an interrupted run'; flock 8; }
  exec 8>&-
  rm -rf /opt/.rookery-incoming-* /run/rookery-check-*
  trap 'rm -rf "$incoming" "/run/rookery-check-$token"*' EXIT
  trap exit INT TERM
  result locked true
  while timeout --foreground 60 sh -c 'read -r heartbeat' 9>&-; do :; done
}
check_lock() {
  [ "$(head -1 $run_lock)" = "$token" ] && ! flock -n $run_lock true || fail 'This run has lost its lock'
}
begin_step() { exec 8>>$step_lock; flock 8; check_lock; }
`

const probes = String.raw`
drop_ins() { for file in $(property DropInPaths); do cat "$file"; echo; done; }
inspect() {
  result clock date +%s
  result architecture uname -m
  [ -d /run/systemd/system ] || return 0
  result systemd systemctl --version
  result staged sh -c "cat $root/versions/*/release.json"
  result commandPath readlink -e $link
  result settings cat $home/node.properties
  result unit cat $unit_path
  result authorities cat $home/ca.pem
  result certificate certificates_of $home/node.pem
  for name in settings unit authorities certificate; do result "deployed-$name" cat "$root/deployed/$name"; done
  [ -e $root/deployed/unit ] || result commandVersion rookery --version
  result dropIns drop_ins
  result enabled systemctl is-enabled rookery
  result unfinished ls -d $root/previous
  for name in node.properties rookery.service; do
    result "previous-$name" cat "$root/previous/$name"; result "attempted-$name" cat "$root/previous/attempted-$name"
  done
  result homeEntries ls -A $home
  result fstab findmnt --fstab --raw --noheadings --output TARGET
  result mounts findmnt --raw --noheadings --output TARGET
}

is_empty() { ! ls -A "$1" 2>/dev/null | grep -qvx 'lost+found'; }
is_ours() { [ "$(stat -L -c %U "$1")" = rookery ]; }
each_directory() { printf '%s\n' "$directories" | while IFS= read -r directory; do "$1" "$directory"; done; }
describe_directory() {
  name=$(printf %s "$1" | base64 | tr -d '\n')
  result "meta:$name" cat "$1/meta.properties"
  result "real:$name" readlink -m "$1"
  is_empty "$1" || is_ours "$1" || result "foreign:$name" echo yes
  if ls "$1" 2>/dev/null | grep -vx __cluster_metadata-0 | grep -q -e '-[0-9][0-9]*$'; then result "partitions:$name" echo yes; fi
}
# Needs peers. getent exits with 2 if it finds no address.
unknown_peers() {
  for peer in $peers; do { getent ahosts "$peer" >/dev/null || [ $? != 2 ] || echo "$peer"; } & done
  wait
}
# The variables of the unit and its drop-ins may set or fill in settings.
use_environment() {
  eval "set -- $(property Environment)"
  for variable; do export "$variable"; done
  for file in $(property EnvironmentFiles | cut -d ' ' -f 1); do
    [ -r "$file" ] || continue
    while IFS= read -r line; do [ -z "$line" ] || export "$line"; done <<END
$(sed -n -e 's/\r$//' -e "s/=[\"']\(.*\)[\"']$/=\1/" -e '/^[A-Za-z_][A-Za-z_0-9]*=/p' "$file")
END
  done
}
# Runs start --check in a copy of the node's home that has the new files, and links to all others.
check_start() (
  mkdir "$1" && cd "$1" || exit
  printf %s "$settings" >node.properties; printf %s "$users" >users.txt
  printf %s "$authorities" >ca.pem; printf %s "$key" >node.pem
  for entry in $home/*; do [ ! -e "$entry" ] || [ -e "$(basename "$entry")" ] || ln -s "$entry" .; done
  use_environment
  if output=$("$program" ${startArguments} --check 2>&1); then echo ok; else echo failed; fi
  # The lines of the merged file are not those of the operator's files.
  printf %s "$output" | sed -e "s|$1|$home|g" -e 's/ (node.properties line [0-9]*)//'
)
# Needs directories, peers, checks, the files of check_start, and the variables of health.
examine() {
  each_directory describe_directory
  if [ "$(property MainPID)" = 0 ]; then node=down
  elif [ -n "$program" ] && health --wait 3; then node=ready
  elif [ "$(property MainPID)" = 0 ]; then node=down
  elif [ -n "$program" ] && ! reports '"state"'; then node=silent
  else node=stalled
  fi
  result unknownPeers unknown_peers
  result node echo $node
  result sockets awk '$4 == "0A" { print $2 }' /proc/net/tcp
  result sockets6 awk '$4 == "0A" { print $2 }' /proc/net/tcp6
  [ -z "$checks" ] || result check check_start "/run/rookery-check-$token"
  rm -rf "/run/rookery-check-$token"
}

# Needs incoming. The archive may come from a system without file modes.
finish_unpacking() {
  chmod -R u=rwX,go=rX "$incoming"; chmod 755 "$incoming"/bin/*
  output=$("$incoming/bin/rookery" --version 2>&1) || fail "The archive does not run here: $output"
}

# Runs a command of the CLI as the cluster's admin. Needs program, admin, and admin's stores in base64: truststore and keystore.
as_admin() (
  stores=$(mktemp -d "/run/rookery-check-$token-XXXXXX") || exit
  trap 'rm -rf "$stores"' EXIT
  add_store() { [ -z "$2" ] || { printf %s "$2" | base64 -d >"$stores/$1"; echo "ssl.$1.location=$stores/$1"; }; }
  { printf '%s\n\n' "$admin"; add_store truststore "$truststore"; add_store keystore "$keystore"; } |
    "$program" "$@" --command-config /dev/stdin
)
# usage: ask_node ID    Only that node can answer, and only to a user with the admin's rights.
ask_node() { as_admin configs describe broker "$1" --timeout 10 >/dev/null; }
ask_cluster() {
  result cluster as_admin cluster --json --timeout 5
  result brokers as_admin brokers list --json --timeout 5
  result defaults as_admin configs describe broker --json --timeout 5
}
check_service() { result findings as_admin doctor --write --json --timeout 10; }
`

const steps = String.raw`
prepare_home() {
  id rookery >/dev/null 2>&1 || useradd --system --shell /usr/sbin/nologin $(getent group rookery >/dev/null && echo --gid rookery) rookery
  (umask 022; mkdir -p $root/versions "$(dirname $link)")
  mkdir -p $root/deployed
  prepare_directory $home
}
# A directory that a node has used may come from a machine with other user ids.
prepare_directory() {
  [ -d "$1" ] || { (umask 022; mkdir -p "$(dirname "$1")"); mkdir "$1"; }
  if ! is_ours "$1" && { [ "$1" = $home ] || is_empty "$1" || [ -e "$1/meta.properties" ]; }; then
    chown -R -h rookery "$1/."; chmod 700 "$1"
  fi
}

# Needs authorities and key. The node must trust a CA before it gets a certificate from that CA.
install_certificates() {
  begin_step; prepare_home
  printf %s "$authorities" | put $home/ca.pem rookery 600
  printf %s "$key" | put $home/node.pem rookery 600
  put $root/deployed/authorities root 600 <$home/ca.pem
  certificates_of $home/node.pem | put $root/deployed/certificate root 600
}

# Needs incoming and release.
stage() {
  begin_step; prepare_home
  rm -rf $root/staging "$root/versions/$release"
  mv "$incoming" $root/staging
  if command -v restorecon >/dev/null; then restorecon -R $root/staging; fi
  sync -f $root/staging
  mv $root/staging "$root/versions/$release"
}

# Needs settings, unit, users and directories.
write_files() {
  prepare_home; each_directory prepare_directory
  [ -e $home/users.txt ] || printf %s "$users" | put $home/users.txt rookery 600
  printf %s "$settings" | put $home/node.properties rookery 600
  printf %s "$unit" | put $unit_path root 644
  systemctl enable --quiet --no-reload rookery
  systemctl daemon-reload
}
# Needs program. A command that is no link is somebody's own, and is kept beside the link.
record_files() {
  if [ -f $link ] && [ ! -L $link ]; then mv $link $link.before-deploy; fi
  ln -sfn "$program" $link.new; mv -f $link.new $link
  printf %s "$settings" | put $root/deployed/settings root 600
  printf %s "$unit" | put $root/deployed/unit root 600
}
# It also notes the new files, so that a later run can tell them from an edit.
save_previous() {
  if [ ! -e $root/previous ]; then
    rm -rf $root/draft; mkdir $root/draft
    if [ -e $unit_path ] && [ -e $home/node.properties ]; then cp $unit_path $home/node.properties $root/draft; fi
    sync -f $root/draft; mv $root/draft $root/previous; sync $root
  fi
  printf %s "$settings" | put $root/previous/attempted-node.properties root 600
  printf %s "$unit" | put $root/previous/attempted-rookery.service root 600
}
forget_previous() { rm -rf $root/draft; mv $root/previous $root/draft; sync $root; rm -rf $root/draft; }
# Keeps the versions of the present and of the previous unit.
remove_old_versions() {
  for version in $root/versions/*; do
    if [ -e "$version/release.json" ] && ! cat $unit_path $root/previous/rookery.service 2>/dev/null | grep -qF "$version/"; then
      rm -rf $root/staging; mv "$version" $root/staging; rm -rf $root/staging
    fi
  done
}

stop_unit() { [ ! -e $unit_path ] || systemctl stop rookery 2>/dev/null || [ "$(property MainPID)" = 0 ]; }
start_unit() { systemctl reset-failed rookery 2>/dev/null || true; systemctl start --no-block rookery; }
has_ended() {
  case "$(property SubState) $(property Job)" in 'dead ' | failed* | *auto-restart*) ;; *) return 1 ;; esac
}
tell_problems() { [ "$(problems)" = "$told" ] || say "waiting: $(problems)"; told=$(problems); }
# usage: await GOAL SECONDS    Sets fault if it fails. A recovery of logs may take any time.
#   started   the node is ready, or has waited for its peers for a while: they may be the next to be mended
#   in-sync   the rolling check passes, or fails only because other nodes are behind
await() {
  deadline=$(($(seconds) + $2)) told= rounds=0
  while :; do
    case $1 in
      in-sync) health --rolling --wait 2 && return 0 ;;
      *) health --wait 2 && return 0 ;;
    esac
    if has_ended; then fault='The node has ended'; return 1; fi
    if reports '"state":"joining"' || reports '"state":"running"'; then rounds=$((rounds + 1)); fi
    if [ "$1" = started ] && [ $rounds -ge 3 ]; then return 0; fi
    if [ "$1" = in-sync ] && [ -n "$(problems)" ] && ! problems | tr ';' '\n' | grep -qv '^ *Without this node'; then return 0; fi
    if reports '"state":"recovering"'; then deadline=$(($(seconds) + $2)); fi
    if [ "$(seconds)" -ge $deadline ]; then fault="The node is not $(echo "$1" | tr - ' ') after $2 s: $(problems)"; return 1; fi
    if reports '"state"'; then tell_problems; fi
  done
}
# Needs wait. An interrupted run stops no node later.
await_spare() {
  deadline=$(($(seconds) + wait)) told=
  until health --rolling --wait 2; do
    check_lock
    [ "$(seconds)" -lt $deadline ] || fail "The cluster cannot spare the node after $wait s: $(problems)" \
      'The node was not changed. If the cause is this node itself, stop it with systemctl, and run the command again'
    tell_problems
  done
  warnings=$(printf %s "$report" | sed -n -e 's/","/; /g' -e 's/.*"warnings":\["\(.*\)"\].*/\1/p')
  [ -z "$warnings" ] || say "warning: $warnings"
}
roll_back() {
  log=$(recent_log)
  [ -e $root/previous/rookery.service ] || fail "$fault. Its log:" "$log"
  if reports 'Without this node'; then fail "$fault. The cluster needs the node, so it keeps running. Its log:" "$log"; fi
  say 'putting its earlier version and settings back'
  first_fault=$fault
  stop_unit
  put $home/node.properties rookery 600 <$root/previous/node.properties
  put $unit_path root 644 <$root/previous/rookery.service
  systemctl daemon-reload
  start_unit
  forget_previous
  health_host=$former_host health_port=$former_port
  if await $start_goal $start_wait; then outcome='and runs with them'; else outcome='but does not run with them either'; fi
  fail "$first_fault. It has its earlier version, unit and settings again, $outcome. The log of the failed start:" "$log"
}

# usage: change_node start|mend|restart started|ready
# Needs the variables of write_files, record_files, await_spare and as_admin, node_id, former_host, former_port, new_host and new_port.
change_node() {
  begin_step; prepare_home
  mode=$1 start_goal=$2 had_login= health_host=$former_host health_port=$former_port
  # The node may have come up since the plan was made.
  if [ $mode = start ] && [ "$(property MainPID)" != 0 ] && health; then
    fail 'The node has started meanwhile. Run the command again'
  fi
  while [ $mode = mend ]; do
    if health --wait 10; then mode=restart start_goal=ready
    elif reports '"state":"recovering"'; then check_lock; say "waiting: $(problems)"
    else break
    fi
  done
  if [ $mode = restart ]; then
    # A node that only follows gets in sync although it lets nobody in. Behind a NAT, this login may never work.
    if [ -n "$admin" ] && ask_node "$node_id" 2>/dev/null; then had_login=yes; fi
    await_spare
  fi
  start_wait=$((wait < 120 ? wait : 120))
  check_lock
  save_previous
  stop_unit
  health_host=$new_host health_port=$new_port report=
  # In a subshell that is no condition, because a condition would switch off set -e.
  set +e; (set -e; write_files; start_unit); status=$?; set -e
  [ $status = 0 ] || { fault='The new files could not be installed'; roll_back; }
  await $start_goal $start_wait || roll_back
  [ $mode != restart ] || await in-sync "$wait" || roll_back
  if [ -n "$had_login" ] && ! output=$(ask_node "$node_id" 2>&1); then
    fault="The node no longer serves the admin: $output"; roll_back
  fi
  record_files
  remove_old_versions
  forget_previous
}
update_files() { begin_step; write_files; record_files; }
await_node() { await "$1" "$wait" || fail "$fault. Its log:" "$(recent_log)"; }
retire() { begin_step; systemctl disable --quiet --now rookery; }
`

export const hostScript = basics + locks + probes + steps

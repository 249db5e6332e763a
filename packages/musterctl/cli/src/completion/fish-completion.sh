# fish completion for musterctl, also when it is called fleetctl
function __musterctl_complete
    set -l before (commandline -opc)
    set -l current (commandline -ct)
    set -l plain (string unescape -- $current 2>/dev/null)
    or set plain $current
    $before[1] __complete fish -- $before[2..-1] "$plain" 2>/dev/null
end
complete -c musterctl -f -a '(__musterctl_complete)'
complete -c fleetctl -f -a '(__musterctl_complete)'

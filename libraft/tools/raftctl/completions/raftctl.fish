# Completes the commands, options, nodes and files of raftctl in fish.
function __raftctl_offers
    set -l typed (commandline -ct)
    raftctl __complete (commandline -opc)[2..] "$typed" 2>/dev/null
    if test $status -eq 4 # the word is a file
        __fish_complete_path "$typed"
    end
end
complete -c raftctl -f -a '(__raftctl_offers)'

/** Formats a folder and runs Kafka in it. The argument is the file with its properties. */
public class Broker {
    public static void main(String[] args) throws Exception {
        String[] format = {"format", "--config", args[0], "--cluster-id", "cml2dmVuLWNvbXBhcmVzIQ"};
        if (kafka.tools.StorageTool.execute(format, System.out) != 0) {
            System.exit(1);
        }
        new Thread(() -> kafka.Kafka.main(args)).start();
        // The input ends with the test's process, even if that is killed.
        System.in.read();
        Runtime.getRuntime().halt(0);
    }
}

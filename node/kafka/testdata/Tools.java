import java.lang.reflect.InvocationTargetException;
import java.util.Arrays;
import java.util.Scanner;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Kafka's commands in one JVM, because each start takes seconds. A line of the input has a class and its arguments,
 * separated by tabs. The command's output is followed by a line with "exit" and its code.
 */
public class Tools {
    /** The code of a command's first attempt to exit. Since that returns, some commands try again with 0. */
    static Integer code;

    public static void main(String[] ignored) throws Exception {
        System.setErr(System.out);
        Exit.setExitProcedure((status, message) -> {
            if (code == null) {
                code = status;
            }
        });
        for (Scanner input = new Scanner(System.in); input.hasNextLine(); ) {
            String[] words = input.nextLine().split("\t");
            code = null;
            try {
                Object arguments = Arrays.copyOfRange(words, 1, words.length);
                Class.forName(words[0]).getMethod("main", String[].class).invoke(null, arguments);
            } catch (InvocationTargetException e) {
                if (code == null) {
                    e.getCause().printStackTrace();
                    code = 1;
                }
            }
            System.out.println("\nexit " + (code == null ? 0 : code));
        }
        System.exit(0);
    }
}
